package serve

import (
	"context"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
)

const (
	watchInterval = 5 * time.Second
	// downLimit leaves time for several restarts of a child, before the platform replaces the whole replica.
	downLimit = 2 * time.Minute
)

// Watch probes a child until ctx ends. This process's readiness check fails while the child is down, and its liveness
// check fails after downLimit. child.Ready must ignore the database and the gate. Otherwise the closed gate after a
// restore would make the hosting platform stop this replica, whose console operators need for the recovery.
func Watch(ctx context.Context, health *telemetry.Health, child supervisor.Child) {
	health.Require(child.Name, telemetry.Check(child.Ready))
	health.Loop(child.Name, downLimit)
	for loops.Sleep(ctx, watchInterval) {
		limited, cancel := context.WithTimeout(ctx, watchInterval)
		if child.Ready(limited) == nil {
			health.Beat(child.Name)
		}
		cancel()
	}
}

// WithProbes also serves /livez and /readyz on the console's port, for a host that probes only that port. Each checks
// the same path at adminAddress. They need no login, so they return only a status. An empty adminAddress adds nothing.
func WithProbes(console http.Handler, adminAddress string) http.Handler {
	if adminAddress == "" {
		return console
	}
	probes := map[string]supervisor.Probe{"/livez": supervisor.Livez(adminAddress), "/readyz": supervisor.Readyz(adminAddress)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		probe := probes[r.URL.Path]
		if probe == nil {
			console.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), watchInterval)
		defer cancel()
		w.Header().Set("Cache-Control", "no-store")
		if probe(ctx) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
}
