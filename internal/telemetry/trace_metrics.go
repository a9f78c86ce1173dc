package telemetry

import "github.com/prometheus/client_golang/prometheus"

// NewTraces registers the metrics of a process that sends traces, and returns what
// counts spans that could not be sent.
func NewTraces(r prometheus.Registerer) func(spans int) {
	lost := counter(r, prefix+"trace_spans_lost_total",
		"Spans that could not be exported to the collector. Traces are incomplete, but runs are not affected.")
	return func(spans int) { lost.Add(float64(spans)) }
}
