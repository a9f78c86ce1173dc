package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Callbacks has the metrics of the callback listener.
type Callbacks struct {
	received *prometheus.CounterVec
	took     prometheus.Histogram
}

// NewCallbacks registers the callback metrics. Each pair of tool and outcome starts at zero.
func NewCallbacks(r prometheus.Registerer, outcomes []string, toolNames ...string) *Callbacks {
	c := &Callbacks{
		received: counters(r, prefix+"callbacks_total",
			"Callbacks received, by outcome. bad_signature and stale_timestamp indicate a wrong secret, clock skew or "+
				"an unauthorized sender. contradiction and wrong_* outcomes need manual review. tool=other means an "+
				"unconfigured tool.", "tool", "outcome"),
		took: histogram(r, prefix+"callback_duration_seconds",
			"Time to handle a callback. High values indicate a slow database and can cause senders to retry.", callBuckets()),
	}
	for _, outcome := range outcomes {
		for _, tool := range append(toolNames, OtherTool) {
			c.received.WithLabelValues(tool, outcome)
		}
	}
	return c
}

// Received observes one request. tool is "" unless the request names a configured tool.
func (c *Callbacks) Received(tool, outcome string, took time.Duration) {
	if tool == "" {
		tool = OtherTool
	}
	c.received.WithLabelValues(tool, outcome).Inc()
	c.took.Observe(took.Seconds())
}
