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

	"github.com/leasehold/leasehold/internal/app/httpserver"
)

const (
	// maxBody is small, because no request here needs a body.
	maxBody         = 1 << 10
	shutdownTimeout = 2 * time.Second
	// profileTimeout allows a one-minute CPU profile.
	profileTimeout = 90 * time.Second
)

// AdminOptions configures [ListenAdmin].
type AdminOptions struct {
	Address  string
	Health   *Health
	Gatherer prometheus.Gatherer
	Pprof    bool
	Logger   *slog.Logger
}

// ListenAdmin binds the port. Call Run on the result to serve probes and metrics.
func ListenAdmin(ctx context.Context, o AdminOptions) (*httpserver.Server, error) {
	s, err := httpserver.Listen(ctx, httpserver.Options{
		Name: "probes and metrics (http.listen)", Address: o.Address, ShutdownTimeout: shutdownTimeout, Logger: o.Logger,
	})
	if err != nil {
		return nil, err
	}
	s.HTTP.Handler = withSecurityHeaders(http.MaxBytesHandler(routes(o, httpserver.IsLoopback(s.Address())), maxBody))
	if o.Pprof {
		s.HTTP.WriteTimeout = profileTimeout
	}
	return s, nil
}

// withSecurityHeaders stops browsers from caching, sniffing, framing or executing responses.
func withSecurityHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}

// loopbackHostOnly rejects requests whose Host is not a loopback name. This stops DNS rebinding: a
// site could resolve its name to 127.0.0.1 and read profiles through a visitor's browser.
func loopbackHostOnly(next http.HandlerFunc) http.HandlerFunc {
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
		writeReport(w, o.Health.Live())
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		writeReport(w, o.Health.Ready(r.Context()).excluding(r.URL.Query()["exclude"]))
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.Gatherer, promhttp.HandlerOpts{
		EnableOpenMetrics: true,
		// A failing collector must not hide the other metrics.
		ErrorHandling:       promhttp.ContinueOnError,
		ErrorLog:            slog.NewLogLogger(o.Logger.Handler(), slog.LevelWarn),
		MaxRequestsInFlight: 4,
		Timeout:             10 * time.Second,
	}))
	if o.Pprof {
		profile := func(path string, h http.HandlerFunc) {
			if loopback {
				h = loopbackHostOnly(h)
			}
			mux.HandleFunc("GET /debug/pprof/"+path, h)
		}
		profile("", pprof.Index)
		profile("profile", pprof.Profile)
		profile("symbol", pprof.Symbol)
		profile("trace", pprof.Trace)
		// The command line may contain a secret from --set, and no profile needs it.
		profile("cmdline", http.NotFound)
	}
	return mux
}

func writeReport(w http.ResponseWriter, r Report) {
	w.Header().Set("Content-Type", "application/json")
	if !r.OK {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	// Ignore a write error from a client that has disconnected.
	_ = json.NewEncoder(w).Encode(r)
}
