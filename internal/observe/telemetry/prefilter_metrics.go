package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Prefilter has the metrics of a worker's Redis prefilter.
type Prefilter struct {
	turns     *prometheus.CounterVec
	took      prometheus.Histogram
	overruled prometheus.Counter
	lost      prometheus.Counter
}

// NewPrefilter registers the prefilter metrics.
func NewPrefilter(r prometheus.Registerer) *Prefilter {
	p := &Prefilter{
		turns: counters(r, prefix+"prefilter_turns_total",
			"Prefilter requests, by outcome: taken (the queue was polled), busy or drained (a poll was skipped), or unavailable.", "outcome"),
		took: histogram(r, prefix+"prefilter_duration_seconds",
			"Duration of prefilter requests. Near the timeout, the prefilter costs more than it saves.", callBuckets()),
		overruled: counter(r, prefix+"prefilter_overruled_total",
			"Queue polls made without the prefilter lock after waiting a full poll interval. A rate near the poll rate "+
				"means that no worker gets the lock."),
		lost: counter(r, prefix+"prefilter_lost_total",
			"Prefilter locks lost before release. An increase means that Redis is losing keys or the TTL is too short."),
	}
	start(p.turns, "taken", "busy", "drained", "unavailable")
	return p
}

// Asked observes one lock attempt.
func (p *Prefilter) Asked(outcome string, took time.Duration) {
	p.turns.WithLabelValues(outcome).Inc()
	p.took.Observe(took.Seconds())
}

// Overruled counts a queue poll without the lock.
func (p *Prefilter) Overruled() { p.overruled.Inc() }

// Lost counts a lock that was lost before its release.
func (p *Prefilter) Lost() { p.lost.Inc() }
