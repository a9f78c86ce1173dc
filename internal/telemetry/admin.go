package telemetry

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leasehold/leasehold/internal/httpserver"
)

const (
	// maxBody is for bodies that no request here needs.
	maxBody         = 1 << 10
	shutdownTimeout = 2 * time.Second
	// profileTimeout lets a CPU profile of a minute be taken.
	profileTimeout = 90 * time.Second
)

// AdminOptions says what an admin server shows.
type AdminOptions struct {
	Address  string
	Health   *Health
	Gatherer prometheus.Gatherer
	Pprof    bool
	Logger   *slog.Logger
}

// ListenAdmin takes the port; Run answers on it.
func ListenAdmin(ctx context.Context, o AdminOptions) (*httpserver.Server, error) {
	s, err := httpserver.Listen(ctx, httpserver.Options{
		Name: "probes and metrics (http.listen)", Address: o.Address, ShutdownTimeout: shutdownTimeout, Logger: o.Logger,
	})
	if err != nil {
		return nil, err
	}
	s.HTTP.Handler = guarded(http.MaxBytesHandler(routes(o, httpserver.IsLoopback(s.Address())), maxBody))
	if o.Pprof {
		s.HTTP.WriteTimeout = profileTimeout
	}
	return s, nil
}

// guarded says that no browser should make anything of what is answered here.
func guarded(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}

// local answers only what was addressed to this machine by a name of its own. A site
// can have its name resolve to 127.0.0.1, and would read profiles through the
// browser of whoever looks at it.
func local(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !httpserver.IsLoopback(r.Host) {
			http.Error(w, "profiles are at 127.0.0.1 and localhost only", http.StatusMisdirectedRequest)
			return
		}
		next(w, r)
	}
}

func routes(o AdminOptions, loopback bool) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, o.Health.Live())
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		answer(w, o.Health.Ready(r.Context()))
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.Gatherer, promhttp.HandlerOpts{
		EnableOpenMetrics: true,
		// One collector in trouble must not hide all others.
		ErrorHandling:       promhttp.ContinueOnError,
		ErrorLog:            slog.NewLogLogger(o.Logger.Handler(), slog.LevelWarn),
		MaxRequestsInFlight: 4,
		Timeout:             10 * time.Second,
	}))
	if o.Pprof {
		profile := func(path string, h http.HandlerFunc) {
			if loopback {
				h = local(h)
			}
			mux.HandleFunc("GET /debug/pprof/"+path, h)
		}
		profile("", pprof.Index)
		profile("profile", pprof.Profile)
		profile("symbol", pprof.Symbol)
		profile("trace", pprof.Trace)
		// No profile needs it, and a secret may have been given by --set.
		profile("cmdline", http.NotFound)
	}
	return mux
}

func answer(w http.ResponseWriter, r Report) {
	w.Header().Set("Content-Type", "application/json")
	if !r.OK {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	// Nothing to do about a prober that has gone.
	_ = json.NewEncoder(w).Encode(r)
}
