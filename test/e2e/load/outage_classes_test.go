//go:build release

package load_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestOutageStrandsFewCallsInEveryClass(t *testing.T) {
	t.Parallel()
	const queued, outage = 1000, 2 * time.Minute
	classes := map[string]struct {
		config string
		most   int64
	}{
		"none":      {"capabilities: {class: none}", 40},
		"key":       {"capabilities: {class: idempotency_key}", 40},
		"query":     {"query: {url: URL}, capabilities: {class: operation_query}", 40},
		"proof":     {"query: {url: URL}, capabilities: {class: operation_query, absence_is_proof: true, settle: 1s}", 40},
		"retention": {"capabilities: {class: idempotency_key, retention: 24h}", 0},
		"id":        {"key: {field: id}, query: {url: URL}, capabilities: {class: deterministic_id}", 0},
	}
	var up atomic.Bool
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !up.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else if r.Method == http.MethodGet { // only calls without an effect are queried
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(service.Close)
	w := labtest.New(t, &programs)
	settings := "http: {listen: '127.0.0.1:0'}\ntools:\n"
	for tool, c := range classes {
		settings += fmt.Sprintf("  - {name: %s, kind: http, config: {url: URL, %s}}\n", tool, c.config)
		w.SubmitAll(slices.Repeat([]store.NewTask{{Input: lab.Chain(tool, 1)}}, queued)...)
	}
	config := lab.WithFile(w.File(strings.ReplaceAll(settings, "URL", `"`+service.URL+`"`)))
	w.Start("worker", config).Ready()
	w.Start("reconciler", config).Ready()
	w.Within(3*lab.Limit, time.Second, "all calls are queued", func() bool {
		return w.Number(`SELECT count(*) FROM leasehold.tool_operations`) == int64(queued*len(classes))
	})
	w.Start("dispatcher", config)
	defer time.AfterFunc(outage, func() { up.Store(true) }).Stop()

	for tool, c := range classes {
		count := func(statuses ...string) int64 {
			return w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE tool_name = $1 AND status = ANY ($2)`, tool, statuses)
		}
		w.Within(outage+4*lab.Limit, time.Second, "the calls of "+tool+" are sent", func() bool {
			return count("prepared", "dispatching") == 0 && (c.most > 0 || count("unknown") == 0)
		})
		stranded := queued - count("succeeded")
		t.Logf("%s: %d of %d calls have failed or stay unknown", tool, stranded, queued)
		if stranded > c.most || stranded == 0 && c.most > 0 {
			t.Errorf("%s: the limit is %d", tool, c.most)
		}
	}
}
