//go:build suite

package observability_test

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/observe/telemetry"

	"github.com/leasehold/leasehold/test/lab"
)

// consoleMetrics starts a console, and returns its metrics once they count a request.
func consoleMetrics(t *testing.T, w *lab.World) (page string) {
	t.Helper()
	token := w.Leasehold(nil, "console", "new-token", "ann", "viewer")
	token.Must(t)
	console := w.StartCommand("console", []string{
		"LEASEHOLD_DATABASE_DSN=" + w.DB.DSN("operator"), "LEASEHOLD_CONSOLE_TOKENS=" + token.Errors,
		"LEASEHOLD_CONSOLE_LISTEN=127.0.0.1:0", "LEASEHOLD_HTTP_LISTEN=127.0.0.1:0",
	}, w.Program("leasehold"), "console")
	fetch(t, console.AwaitLog(`http://127\.0\.0\.1:\d+`)+"/api/v1/tasks")
	console.AwaitLog("serving probes and metrics")
	address, _ := console.Records("serving probes and metrics")[0]["listen"].(string)
	w.Until("the console has counted the request", func() bool {
		page = fetch(t, "http://"+address+"/metrics")
		return strings.Contains(page, "leasehold_http_requests_total{") && strings.Contains(page, "leasehold_http_request_duration_seconds_count{")
	})
	return page
}

func fetch(t *testing.T, url string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := (&http.Client{Timeout: lab.Limit}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// checkMetrics compares the metrics that dashboards and rules use with those on the processes' pages.
func checkMetrics(t *testing.T, pages []string) {
	t.Helper()
	exported := map[string]bool{}
	for line := range strings.Lines(strings.Join(pages, "\n")) {
		if name, ok := strings.CutPrefix(line, "# TYPE "); ok {
			exported[strings.Fields(name)[0]] = true
		}
	}
	// Only a resumable function tool gives this gauge a series, and the stock programs have none.
	const resuming = "leasehold_operations_resuming"
	_, exported[resuming] = descriptions(t, func(r prometheus.Registerer) { telemetry.NewReconciler(r) })[resuming]
	fromPrometheus := map[string]bool{"ALERTS": true}
	for _, r := range allRules(t) {
		fromPrometheus[r.Record] = true
	}

	shown := map[string]bool{}
	ask := func(who, expr string) {
		for _, name := range metricsOf(expr) {
			family := name
			for _, suffix := range []string{"_bucket", "_sum", "_count"} {
				if base, is := strings.CutSuffix(name, suffix); is && exported[base] {
					family = base
				}
			}
			if !exported[family] && !fromPrometheus[name] {
				t.Errorf("%s: no process exports %s", who, name)
			}
			shown[family] = true
		}
	}
	for _, d := range dashboards(t) {
		for _, e := range d.expressions() {
			ask(d.file, e)
		}
	}
	for _, r := range allRules(t) {
		ask(cmp.Or(r.Alert, r.Record), r.Expr)
	}
	for name := range exported {
		if !shown[name] && !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") && !strings.HasPrefix(name, "pgxpool_") {
			t.Errorf("%s is exported, but on no dashboard", name)
		}
	}
}
