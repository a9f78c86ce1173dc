package telemetry

import "github.com/prometheus/client_golang/prometheus"

// Stuck holds a reconciler's gauges of work that does not move.
type Stuck struct {
	stuck, overdue *prometheus.GaugeVec
	refused        prometheus.Gauge
}

// NewStuck registers the gauges.
func NewStuck(r prometheus.Registerer) *Stuck {
	return &Stuck{
		stuck: gauges(r, prefix+"runs_stuck",
			"Live runs that are not moving, by cause. With 1,000 or more live runs, it is a lower bound.", "cause"),
		overdue: gauges(r, prefix+"runs_stuck_overdue",
			"Stuck runs whose cause has lasted long enough to need an operator.", "cause"),
		refused: gauge(r, prefix+"events_undelivered",
			"Events whose last notification was refused. Operators have not been told of them."),
	}
}

// Runs records the runs with one cause.
func (s *Stuck) Runs(cause string, stuck, overdue int) {
	s.stuck.WithLabelValues(cause).Set(float64(stuck))
	s.overdue.WithLabelValues(cause).Set(float64(overdue))
}

// Refused sets the number of events whose last notification was refused, and must be sent again.
func (s *Stuck) Refused(events int) { s.refused.Set(float64(events)) }
