package telemetry

import (
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Scope registers one role's metrics in an application's registry, with the label "role". It
// reports conflicts instead of panicking, and can remove all that it registered.
type Scope struct {
	prometheus.Registerer

	onConflict func(error)
	mu         sync.Mutex // guards collectors
	collectors []prometheus.Collector
}

// NewScope returns the scope of b's role, with the build metric registered.
func NewScope(r prometheus.Registerer, b Build, onConflict func(error)) *Scope {
	s := &Scope{Registerer: withRole(r, b), onConflict: onConflict}
	registerBuild(s, b)
	return s
}

// Register implements prometheus.Registerer.
func (s *Scope) Register(c prometheus.Collector) error {
	if err := s.Registerer.Register(c); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.collectors = append(s.collectors, c)
	return nil
}

// MustRegister implements prometheus.Registerer.
func (s *Scope) MustRegister(collectors ...prometheus.Collector) {
	for _, c := range collectors {
		if err := s.Register(c); err != nil {
			s.onConflict(err)
		}
	}
}

// Close unregisters the scope's metrics.
func (s *Scope) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.collectors {
		s.Unregister(c)
	}
	s.collectors = nil
}
