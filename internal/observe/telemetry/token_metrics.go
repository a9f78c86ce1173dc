package telemetry

import "github.com/prometheus/client_golang/prometheus"

// Tokens counts the tokens of a worker's models.
type Tokens struct{ total *prometheus.CounterVec }

// NewTokens returns the metric unregistered, because models are built before the registry.
func NewTokens() *Tokens {
	return &Tokens{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: prefix + "model_tokens_total",
		Help: "Tokens that models have reported, by configured name and type: input, cached (a part of input), output, and " +
			"reasoning (a part of output). Estimates for lost replies are not included.",
	}, []string{"model", "type"})}
}

// Register registers the metric.
func (t *Tokens) Register(r prometheus.Registerer) { r.MustRegister(t.total) }

// Of starts a model's series at zero, and returns the function that adds a reply's usage to them.
func (t *Tokens) Of(model string) func(input, cached, output, reasoning int) {
	count := func(input, cached, output, reasoning int) {
		for kind, n := range map[string]int{"input": input, "cached": cached, "output": output, "reasoning": reasoning} {
			t.total.WithLabelValues(model, kind).Add(float64(max(n, 0))) // a negative number would panic
		}
	}
	count(0, 0, 0, 0)
	return count
}
