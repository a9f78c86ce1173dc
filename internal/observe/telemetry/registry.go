package telemetry

import (
	"fmt"

	"github.com/IBM/pgxpoolprometheus"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Build identifies the running program.
type Build struct {
	Version   string
	GoVersion string
	Role      string
}

// NewRegistry returns a registry with the build, Go runtime and process metrics.
func NewRegistry(b Build) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	registerBuild(withRole(r, b), b)
	return r
}

// withRole labels what is registered with b's role. If r is nil, registering does nothing.
func withRole(r prometheus.Registerer, b Build) prometheus.Registerer {
	return prometheus.WrapRegistererWith(prometheus.Labels{"role": b.Role}, r)
}

func registerBuild(r prometheus.Registerer, b Build) {
	gauges(r, prefix+"build_info",
		"Always 1. The labels identify the build; lasting version differences indicate a stalled rollout.",
		"version", "go_version").
		WithLabelValues(b.Version, b.GoVersion).Set(1)
}

// RegisterPool exports a connection pool's statistics. Growing waits indicate too few connections
// or a slow database.
func RegisterPool(r prometheus.Registerer, pool pgxpoolprometheus.Stater) error {
	if err := r.Register(pgxpoolprometheus.NewCollector(pool, nil)); err != nil {
		return fmt.Errorf("register pool statistics: %w", err)
	}
	return nil
}
