package telemetry

import "github.com/prometheus/client_golang/prometheus"

// NewTraces registers the counter of lost spans and returns a function that adds to it.
func NewTraces(r prometheus.Registerer) func(spans int) {
	lost := counter(r, prefix+"trace_spans_lost_total",
		"Spans that could not be exported to the collector. Traces are incomplete, but runs are not affected.")
	return func(spans int) { lost.Add(float64(spans)) }
}
