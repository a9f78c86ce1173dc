//go:build release

package failover_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestAuditAcceptsNoAbsenceWhileALongCallMayRun(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	h := w.AcquireRun(w.Open("worker", nil), w.Submit(store.NewTask{Workflow: "unserved"}), 10*time.Minute)
	remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/query" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, `[]`)
	}))
	t.Cleanup(remote.Close)
	list := fmt.Sprintf("list: {url: %q, operation_id: /made_for, next: {count: pages}, page: {param: page}}", remote.URL)
	config := "tools:"
	for tool, settings := range map[string]string{
		"brief":   list,
		"listed":  "timeout: 10m, " + list,
		"queried": fmt.Sprintf("timeout: 10m, query: {url: %q}, capabilities: {class: operation_query}", remote.URL+"/query"),
	} {
		// The worker that planned the call did not have the long timeout yet.
		h.Plan(tool, tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}, tool)
		config += fmt.Sprintf("\n  - {name: %s, kind: http, config: {url: %q, %s}}", tool, remote.URL, settings)
	}
	unstarted := w.Submit(store.NewTask{Workflow: "unserved"})
	operator := w.Open("operator", nil)
	by := store.Actor{Name: "operator", Reason: "restored"}
	if err := operator.SetGate(t.Context(), "closed", by); err != nil {
		t.Fatal(err)
	}
	if _, err := operator.AcknowledgeFailover(t.Context(), store.Acknowledgement{Seen: 1, Next: 2, Lost: true, By: by}); err != nil {
		t.Fatal(err)
	}
	// A call that is planned again may have had another id. Under its own, it may still be running too.
	if err := operator.SetGate(t.Context(), "no_dispatch", by); err != nil {
		t.Fatal(err)
	}
	replanned := w.AcquireRun(w.Open("worker", nil), unstarted, time.Minute).Plan("queried", lab.Queryable(), "again")[0]
	audit := w.Leasehold(w.AsOperator(), "failover", "audit", "-o", "json", "--config", w.File(config))
	var findings []struct{ Tool, Verdict, Detail string }
	if err := json.Unmarshal([]byte(audit.Out), &findings); err != nil || !strings.Contains(audit.Out, string(replanned)) {
		t.Fatalf("%v: %+v", err, audit)
	}
	got := map[string]string{}
	for _, f := range findings {
		if f.Tool == "queried" && f.Verdict != "unauditable" && !strings.Contains(f.Detail, "audit again then") {
			t.Errorf("a release would send a call that may still be running: %s", f.Detail)
		}
		if f.Tool != "" && f.Verdict != "unauditable" {
			got[f.Tool] = f.Verdict
		}
	}
	if want := map[string]string{"brief": "not listed", "listed": "may have happened", "queried": "may have happened"}; !maps.Equal(got, want) {
		t.Errorf("the audit has found %s", audit.Out)
	}
}
