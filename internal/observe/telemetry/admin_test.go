package telemetry

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/testutil/listenertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serve runs an admin server for the test and returns its address.
func serve(t *testing.T, o AdminOptions) string {
	t.Helper()
	o.Address, o.Logger = "127.0.0.1:0", slog.New(slog.DiscardHandler)
	if o.Gatherer == nil {
		o.Gatherer = NewRegistry(Build{Version: "v1", Role: "worker"})
	}
	a, err := ListenAdmin(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	run(t, a)
	return "http://" + a.Address()
}

func run(t *testing.T, a *httpserver.Server) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("run: %v", err)
		}
	})
}

func do(t *testing.T, method, url string, header http.Header) (int, string, http.Header) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for k, v := range header {
		req.Header[k] = v
	}
	req.Host = header.Get("Host")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b), resp.Header
}

func TestProbesReportTheReasonForAFailure(t *testing.T) {
	t.Parallel()
	h := NewHealth()
	url := serve(t, AdminOptions{Health: h})
	if code, body, _ := do(t, http.MethodGet, url+"/livez", nil); code != 200 || !strings.Contains(body, `"alive"`) {
		t.Errorf("/livez: %d %s", code, body)
	}
	if code, body, _ := do(t, http.MethodGet, url+"/readyz?exclude=gate", nil); code != 503 || !strings.Contains(body, `"starting"`) {
		t.Errorf("/readyz at start: %d %s", code, body)
	}
	h.Require("database", func(context.Context) error { return errors.New("connection refused") })
	code, body, header := do(t, http.MethodGet, url+"/readyz", nil)
	if code != 503 || strings.TrimSpace(body) != `{"status":"not ready","checks":{"database":"connection refused"}}` {
		t.Errorf("/readyz: %d %s", code, body)
	}
	if header.Get("Content-Type") != "application/json" || header.Get("Cache-Control") != "no-store" {
		t.Errorf("headers: %v", header)
	}
	h.Loop("claim", -time.Second)
	if code, body, _ := do(t, http.MethodGet, url+"/livez", nil); code != 503 || !strings.Contains(body, "no progress for") {
		t.Errorf("/livez of a stuck process: %d %s", code, body)
	}
}

func TestMetricsAreServedInBothFormats(t *testing.T) {
	t.Parallel()
	r := NewRegistry(Build{Version: "v1", Role: "worker"})
	NewMetrics(r)
	url := serve(t, AdminOptions{Health: NewHealth(), Gatherer: r})
	if code, body, _ := do(t, http.MethodGet, url+"/metrics", nil); code != 200 || !strings.Contains(body, `lease_renew_total{outcome="lost"} 0`) {
		t.Errorf("%d %s", code, body)
	}
	accept := http.Header{"Accept": {"application/openmetrics-text;version=1.0.0"}}
	_, body, header := do(t, http.MethodGet, url+"/metrics", accept)
	if !strings.HasPrefix(header.Get("Content-Type"), "application/openmetrics-text") || !strings.HasSuffix(body, "# EOF\n") {
		t.Errorf("%v", header)
	}
}

func TestAdminServerServesOnlyGETOnKnownPaths(t *testing.T) {
	t.Parallel()
	url := serve(t, AdminOptions{Health: NewHealth()})
	for _, c := range []struct {
		name, method, path string
		header             http.Header
		want               int
	}{
		{"another path", http.MethodGet, "/", nil, 404},
		{"a write", http.MethodPost, "/readyz", nil, 405},
		{"pprof when it is off", http.MethodGet, "/debug/pprof/", nil, 404},
		{"a huge header", http.MethodGet, "/livez", http.Header{"X": {strings.Repeat("x", 64<<10)}}, 431},
	} {
		if code, _, _ := do(t, c.method, url+c.path, c.header); code != c.want {
			t.Errorf("%s: %d, want %d", c.name, code, c.want)
		}
	}
	url = serve(t, AdminOptions{Health: NewHealth(), Pprof: true})
	if code, _, _ := do(t, http.MethodGet, url+"/debug/pprof/", nil); code != 200 {
		t.Errorf("pprof when it is on: %d", code)
	}
	if code, body, _ := do(t, http.MethodGet, url+"/debug/pprof/cmdline", nil); code != 404 {
		t.Errorf("the command line: %d %q", code, body)
	}
}

// This guards against DNS rebinding.
func TestLoopbackProfilesRejectOtherHostNames(t *testing.T) {
	t.Parallel()
	url := serve(t, AdminOptions{Health: NewHealth(), Pprof: true})
	port := url[strings.LastIndex(url, ":"):]
	for host, want := range map[string]int{
		"127.0.0.1" + port: 200, "localhost" + port: 200, "[::1]" + port: 200, "localhost": 200,
		"evil.example" + port: 421, "evil.example": 421, "localhost.evil.example": 421, "192.0.2.1" + port: 421,
	} {
		for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/symbol"} {
			if code, _, _ := do(t, http.MethodGet, url+path, http.Header{"Host": {host}}); code != want {
				t.Errorf("%s addressed to %s: %d, want %d", path, host, code, want)
			}
		}
	}
}

func TestAdminServerDisconnectsSlowAndOversizedRequests(t *testing.T) {
	t.Parallel()
	a, err := ListenAdmin(t.Context(), AdminOptions{
		Address: "127.0.0.1:0", Health: NewHealth(), Gatherer: NewRegistry(Build{Version: "v1", Role: "worker"}),
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	listenertest.Hurry(a.HTTP)
	run(t, a)
	listenertest.CutsOff(t, listenertest.Listener{Address: a.Address(), Get: "/livez", Post: "/readyz"})
}

func TestEveryResponseHasSecurityHeaders(t *testing.T) {
	t.Parallel()
	url := serve(t, AdminOptions{Health: NewHealth(), Pprof: true})
	for _, path := range []string{"/livez", "/readyz", "/metrics", "/debug/pprof/", "/nothing"} {
		_, _, header := do(t, http.MethodGet, url+path, nil)
		if header.Get("X-Content-Type-Options") != "nosniff" || !strings.Contains(header.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %v", path, header)
		}
	}
}

func TestAPortInUseIsAnErrorThatNamesItsKey(t *testing.T) {
	t.Parallel()
	url := serve(t, AdminOptions{Health: NewHealth()})
	_, err := ListenAdmin(t.Context(), AdminOptions{Address: strings.TrimPrefix(url, "http://"), Logger: slog.New(slog.DiscardHandler)})
	if err == nil || !strings.Contains(err.Error(), "http.listen") {
		t.Errorf("got %v", err)
	}
}
