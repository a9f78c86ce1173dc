package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Worker has the metrics of a worker.
type Worker struct {
	slots   prometheus.Gauge
	inUse   prometheus.Gauge
	stuck   prometheus.Gauge
	serves  *prometheus.GaugeVec
	repeats *prometheus.CounterVec
	commit  *prometheus.HistogramVec
}

// NewWorker registers the metrics of a worker with that many slots.
func NewWorker(r prometheus.Registerer, slots int) *Worker {
	w := &Worker{
		slots: gauge(r, prefix+"worker_slots",
			"Maximum concurrent runs of this worker. Compare with the slots in use to assess capacity."),
		inUse: gauge(r, prefix+"worker_slots_in_use",
			"Runs that this worker is executing. If it stays at the limit, add workers or check for hanging steps."),
		stuck: gauge(r, prefix+"worker_stuck_executions",
			"Executions still running after their context was cancelled. Their slots are reused. Liveness fails when "+
				"they outnumber the slots."),
		serves: gauges(r, prefix+"worker_serves",
			"1 for each workflow and queue whose runs this worker takes. Autoscalers use it to ignore other backlogs.", "workflow", "queue"),
		repeats: counters(r, prefix+"repeats_stopped_total",
			"Operations that once_within ended unsent, because their intent had already succeeded. Each is a duplicate effect avoided.", "tool"),
		commit: histograms(r, prefix+"commit_duration_seconds",
			"Duration of run writes measured at the worker, including the wait for a batch, by kind of write.", callBuckets(), "kind"),
	}
	w.slots.Set(float64(slots))
	return w
}

// NewCommitBatches registers the histogram of run writes per database call, and returns a function that observes
// it. It is separate from NewWorker, because the store is opened before the worker exists.
func NewCommitBatches(r prometheus.Registerer) func(writes int) {
	h := histogram(r, prefix+"commit_batch_size",
		"Run writes per database call. Batches grow with load and with commit latency.", sizeBuckets())
	return func(writes int) { h.Observe(float64(writes)) }
}

// NewHintsHeard registers a gauge of whether notifications arrive on each channel, and returns a
// function that sets it.
func NewHintsHeard(r prometheus.Registerer) func(channel string, heard bool) {
	g := gauges(r, prefix+"hints_heard",
		"1 if notifications arrive on the channel. 0 if they do not, as with a pooler in transaction mode; the "+
			"process then relies on polling.", "channel")
	return func(channel string, heard bool) {
		v := 0.0
		if heard {
			v = 1
		}
		g.WithLabelValues(channel).Set(v)
	}
}

// Serves records that the worker takes a workflow's runs from these queues.
func (w *Worker) Serves(workflow string, queues []string) {
	for _, queue := range queues {
		w.serves.WithLabelValues(workflow, queue).Set(1)
	}
}

// Stuck sets how many executions ignore their cancelled context.
func (w *Worker) Stuck(n int) { w.stuck.Set(float64(n)) }

// RepeatsStopped counts operations that once_within has stopped.
func (w *Worker) RepeatsStopped(tool string, n int) { w.repeats.WithLabelValues(tool).Add(float64(n)) }

// InUse sets how many slots are in use.
func (w *Worker) InUse(n int) { w.inUse.Set(float64(n)) }

// Committed observes one write to a run under its lease.
func (w *Worker) Committed(kind string, took time.Duration) {
	w.commit.WithLabelValues(kind).Observe(took.Seconds())
}

// Writer has the metrics of storing results, for a dispatcher or reconciler.
type Writer struct {
	size   prometheus.Histogram
	took   prometheus.Histogram
	failed prometheus.Counter
}

func newWriter(r prometheus.Registerer) Writer {
	return Writer{
		size: histogram(r, prefix+"result_batch_size",
			"Results stored per database call. Batches at the limit mean that the database is the bottleneck.", sizeBuckets()),
		took: histogram(r, prefix+"result_write_duration_seconds",
			"Duration of database calls that store results. A rise without larger batches indicates a slow database.", callBuckets()),
		failed: counter(r, prefix+"result_write_errors_total",
			"Failed attempts to store results. The results stay in memory and the call is retried."),
	}
}

// Flushed observes one call that wrote n results.
func (w Writer) Flushed(n int, took time.Duration, err error) {
	if err != nil {
		w.failed.Inc()
		return
	}
	w.size.Observe(float64(n))
	w.took.Observe(took.Seconds())
}

// Intake has the metrics of claiming operations, for a dispatcher or reconciler.
type Intake struct {
	size   prometheus.Histogram
	took   prometheus.Histogram
	failed prometheus.Counter
}

func newIntake(r prometheus.Registerer) Intake {
	return Intake{
		size: histogram(r, prefix+"claim_batch_size",
			"Operations claimed per database call. 0 means idle; batches at the limit indicate a backlog.", sizeBuckets()),
		took: histogram(r, prefix+"claim_duration_seconds",
			"Duration of database calls that claim operations. It adds to the delay before each send.", callBuckets()),
		failed: counter(r, prefix+"claim_errors_total",
			"Failed attempts to claim operations. Nothing new is sent while claims fail."),
	}
}

// Claimed observes one call that claimed n operations.
func (i Intake) Claimed(n int, took time.Duration, err error) {
	if err != nil {
		i.failed.Inc()
		return
	}
	i.size.Observe(float64(n))
	i.took.Observe(took.Seconds())
}
