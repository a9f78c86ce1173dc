package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Dispatcher has the metrics of a dispatcher.
type Dispatcher struct {
	Intake
	Writer

	calls    *prometheus.HistogramVec
	inFlight *prometheus.GaugeVec
	waited   *prometheus.HistogramVec
	late     *prometheus.CounterVec
	paused   *prometheus.CounterVec
	pause    *prometheus.CounterVec
	held     *prometheus.CounterVec
	limited  *prometheus.CounterVec
	results  prometheus.Gauge
	bytes    prometheus.Gauge
}

// NewDispatcher registers the metrics of a dispatcher with these tools.
func NewDispatcher(r prometheus.Registerer, toolNames ...string) *Dispatcher {
	d := &Dispatcher{
		Intake: newIntake(r),
		Writer: newWriter(r),
		calls: histograms(r, prefix+"dispatch_duration_seconds",
			"Duration of tool calls, by outcome. A rising share of unknown outcomes indicates a failing remote service or network.", callBuckets(), "tool", "outcome"),
		inFlight: gauges(r, prefix+"dispatch_calls_in_flight",
			"Tool calls that this dispatcher is making, including long ones that have not ended. The autoscalers count them.", "tool"),
		waited: histograms(r, prefix+"dispatch_wait_seconds",
			"Time from preparing an operation to claiming it. It rises when a tool is paused or has too few slots or dispatchers.", spanBuckets(), "tool"),
		late: counters(r, prefix+"dispatch_late_results_total",
			"Responses that arrived after their claim expired and were stored as evidence. They indicate a slow tool "+
				"or an overloaded dispatcher.", "tool"),
		paused: counters(r, prefix+"tool_pauses_total",
			"Automatic pauses of a tool after a refused connection, a request to back off, or repeated calls that need review.", "tool"),
		pause: counters(r, prefix+"tool_pause_seconds_total",
			"Total duration of a tool's automatic pauses. The rate is the fraction of time spent paused.", "tool"),
		held: counters(r, prefix+"tool_rate_wait_seconds_total",
			"Total time spent waiting for a tool's rate limit. A rate near 1 means that the limit restricts throughput.", "tool"),
		limited: counters(r, prefix+"tool_limit_wait_seconds_total",
			"Total time in which a limit let no further call of a tool start: slots, rate, dispatcher.slots, fleet.slots "+
				"or fleet.rate. A rate near 1 while operations wait identifies the bottleneck.", "tool", "limit"),
		results: gauge(r, prefix+"result_backlog",
			"Responses waiting to be stored in the database. A crash would make their operations unknown."),
		bytes: gauge(r, prefix+"result_backlog_bytes",
			"Memory used by responses waiting to be stored. At the limit, this process stops claiming operations."),
	}
	start(d.late, toolNames...)
	start(d.paused, toolNames...)
	start(d.pause, toolNames...)
	start(d.held, toolNames...)
	for _, name := range toolNames {
		d.InFlight(name, 0)
	}
	return d
}

// InFlight changes the number of a tool's calls in flight.
func (d *Dispatcher) InFlight(tool string, change int) {
	d.inFlight.WithLabelValues(tool).Add(float64(change))
}

// Called observes one call of a tool.
func (d *Dispatcher) Called(tool, outcome string, took time.Duration, trace string) {
	observe(d.calls.WithLabelValues(tool, outcome), took, trace)
}

// Waited observes how long an operation waited to be claimed.
func (d *Dispatcher) Waited(tool string, waited time.Duration) {
	d.waited.WithLabelValues(tool).Observe(waited.Seconds())
}

// Late counts a response that arrived after its claim was lost.
func (d *Dispatcher) Late(tool string) { d.late.WithLabelValues(tool).Inc() }

// Paused counts a pause of a tool.
func (d *Dispatcher) Paused(tool string, pause time.Duration) {
	d.paused.WithLabelValues(tool).Inc()
	d.pause.WithLabelValues(tool).Add(pause.Seconds())
}

// Held adds time spent waiting for a tool's rate limit.
func (d *Dispatcher) Held(tool string, waited time.Duration) {
	d.held.WithLabelValues(tool).Add(waited.Seconds())
}

// Limited adds time during which a limit blocked a tool's calls.
func (d *Dispatcher) Limited(tool, limit string, waited time.Duration) {
	d.limited.WithLabelValues(tool, limit).Add(waited.Seconds())
}

// Backlog sets the number and size of the results that are waiting to be stored.
func (d *Dispatcher) Backlog(results, bytes int) {
	d.results.Set(float64(results))
	d.bytes.Set(float64(bytes))
}
