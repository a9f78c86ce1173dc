package telemetry

import "github.com/prometheus/client_golang/prometheus"

// NewDifferingRules registers the gauge of a process's differences from the fleet, and returns a function that sets it.
func NewDifferingRules(r prometheus.Registerer) func(subjects int) {
	differing := gauge(r, prefix+"differing_rules",
		"Tools, and retention, for which this process's safety settings differ from the fleet's. It returns to 0 after a rollout.")
	return func(subjects int) { differing.Set(float64(subjects)) }
}
