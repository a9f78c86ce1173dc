//go:build suite

package observability_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const (
	// The trace and span in which the caller creates the task.
	callersTrace = "0af7651916cd43dd8448eb211c80319c"
	callersSpan  = "b7ad6b7169203331"

	credential     = "s3cret-credential"
	callbackSecret = "the-secret-of-callbacks"
	cardNumber     = "4000-0566-5566-5556"
)

// A run loses its worker and its dispatcher during a call. The spans of all three roles must form
// one trace. The processes must also export every metric that a dashboard or an alert uses.
func TestRunHasOneTraceAcrossTakeoverAndReconciliation(t *testing.T) {
	t.Parallel()
	w, f, c := labtest.New(t, &programs), lab.NewTool(t), newCollector(t)
	secret := filepath.Join(t.TempDir(), "credential")
	if err := os.WriteFile(secret, []byte(credential), 0o600); err != nil {
		t.Fatal(err)
	}
	w.AddTool("pay", f, tools.ClassOperationQuery, func(cfg map[string]any) {
		cfg["headers"] = append(cfg["headers"].([]any), map[string]any{"name": "X-Api-Key", "value_file": secret})
	})
	w.EnableCallbacks("pay", callbackSecret)
	w.AddTool("ship", f, tools.ClassOperationQuery, nil)
	ann := store.Actor{Name: "ann", Reason: "a test"}
	if _, err := w.Operator.PauseQueue(w.Ctx, "bulk", ann); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Operator.HoldTool(w.Ctx, store.ToolHold{Tool: "ship", For: time.Hour, Actor: ann}); err != nil {
		t.Fatal(err)
	}
	w.Submit(store.NewTask{Queue: "unserved"})
	done := make(chan struct{})
	f.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "first" {
				close(done)
				a.Wait(a.Gone) // the dispatcher is killed before it gets a response
			}
		}
	})
	w.Override(map[string]string{"tracing.endpoint": c.URL})
	all := []*lab.Process{
		w.Start("reconciler", w.WithCallbacks()), w.Start("dispatcher", lab.Named("dispatcher-1")), w.Start("worker", lab.Named("worker-1")),
	}
	run := w.Submit(store.NewTask{
		TraceParent: "00-" + callersTrace + "-" + callersSpan + "-01",
		Input: lab.Plan(lab.Step{ID: "first", Tool: "pay", Request: map[string]any{"card": cardNumber}},
			lab.Step{ID: "second", Tool: "pay", Needs: []string{"first"}}),
	})
	w.Until("the effect has happened", func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	})
	all[1].Kill()
	all[2].Kill()
	all = append(all, w.Start("dispatcher", lab.Named("dispatcher-2")), w.Start("worker", lab.Named("worker-2")))
	w.UntilRun(run, protocol.RunSucceeded)

	// These gauges are updated periodically.
	w.Until("the pauses are exported", func() bool {
		_, body := all[0].Get("/metrics")
		return strings.Contains(body, `leasehold_queue_paused{queue="bulk"} 1`) && strings.Contains(body, `leasehold_tool_paused{tool="ship"} 1`)
	})
	w.Until("the unserved queue is measured", func() bool {
		_, body := all[0].Get("/metrics")
		return strings.Contains(body, `leasehold_runs_ready{queue="unserved",workflow="plan"} 1`) && strings.Contains(body, "leasehold_workflow_runs_stuck{")
	})
	pages := []string{consoleMetrics(t, w)}
	for _, p := range []*lab.Process{all[0], all[3], all[4]} {
		_, body := p.Get("/metrics")
		pages = append(pages, body)
	}
	checkMetrics(t, pages)
	checkExemplars(t, run, map[string]*lab.Process{
		"leasehold_dispatch_duration_seconds_bucket": all[3], "leasehold_reconcile_call_duration_seconds_bucket": all[0],
		"workflow_takeover_duration_seconds_bucket": all[4],
	})

	for _, p := range []*lab.Process{all[0], all[3], all[4]} {
		p.Terminate()
		if code := p.Wait(); code != 0 {
			t.Errorf("%s ended with %d", p.Name, code)
		}
	}
	checkTrace(t, c, run, f)
	for _, not := range []string{credential, cardNumber, callbackSecret, "postgres://", f.URL} {
		if bytes.Contains(c.received(), []byte(not)) {
			t.Errorf("a span has %q", not)
		}
	}
	for _, p := range all {
		checkLog(t, p, run)
	}
}

func checkTrace(t *testing.T, c *collector, run protocol.RunID, f *lab.Tool) {
	t.Helper()
	root := run.TraceID()[16:]
	spans := c.of(run.TraceID())
	find := func(service, name string, fits func(span) bool) span {
		t.Helper()
		for _, s := range spans {
			if s.service == service && s.GetName() == name && fits(s) {
				return s
			}
		}
		var have []string
		for _, s := range spans {
			have = append(have, s.service+" "+s.GetName())
		}
		t.Fatalf("no span %q of %s that fits; there are %v", name, service, have)
		return span{}
	}
	below := func(parent string) func(span) bool { return func(s span) bool { return s.parent() == parent } }

	whole := find("leasehold-worker", "run", below(""))
	if whole.id() != root || attribute(whole.GetAttributes(), "leasehold.status") != "succeeded" {
		t.Errorf("the root span is %v", whole)
	}
	taken := find("leasehold-worker", "execute", func(s span) bool { return s.parent() == root && s.event("takeover") != nil })
	for _, s := range []span{whole, taken} {
		if l := s.GetLinks(); len(l) != 1 || hex.EncodeToString(l[0].GetTraceId()) != callersTrace || hex.EncodeToString(l[0].GetSpanId()) != callersSpan {
			t.Errorf("%s is linked to %v, and not to what the task was created in", s.GetName(), l)
		}
	}
	if taken.event("write") == nil || whole.GetStartTimeUnixNano() > taken.GetStartTimeUnixNano() {
		t.Errorf("the execution is %v", taken)
	}

	find("leasehold-reconciler", "expire claim", func(s span) bool { return s.parent() == root && s.event("unknown") != nil })
	settle := find("leasehold-reconciler", "settle", func(s span) bool { return s.parent() == root && s.event("resolved") != nil })
	find("leasehold-reconciler", "query pay", below(settle.id()))

	call := find("leasehold-dispatcher", "call pay", func(s span) bool { return attribute(s.GetAttributes(), "leasehold.step_id") == "second" })
	arrived := f.All()
	at := slices.IndexFunc(arrived, func(a lab.Arrival) bool { return a.Step == "second" })
	if want := "00-" + run.TraceID() + "-" + call.id() + "-01"; call.parent() != root || arrived[at].TraceParent != want {
		t.Errorf("the call is below %s, and the tool got %q, want %q", call.parent(), arrived[at].TraceParent, want)
	}
}

// checkLog checks that exactly the records of the run and its operations have its trace id.
func checkLog(t *testing.T, p *lab.Process, run protocol.RunID) {
	t.Helper()
	for _, line := range p.Log() {
		var r map[string]any
		if json.Unmarshal([]byte(line), &r) != nil {
			continue
		}
		op, _ := r["operation_id"].(string)
		if (r["run_id"] == run.String() || strings.Contains(op, run.String())) != (r["trace_id"] == run.TraceID()) {
			t.Errorf("%s: %s", p.Name, line)
		}
	}
}

// checkExemplars checks that the histograms have the run's trace as an exemplar in an OpenMetrics
// scrape.
func checkExemplars(t *testing.T, run protocol.RunID, of map[string]*lab.Process) {
	t.Helper()
	for series, p := range of {
		_, body := p.GetAs("/metrics", "application/openmetrics-text; version=1.0.0")
		found := false
		for line := range strings.Lines(body) {
			found = found || strings.HasPrefix(line, series+"{") && strings.Contains(line, `# {trace_id="`+run.TraceID()+`"} `)
		}
		if !found {
			t.Errorf("%s: no bucket of %s has the trace as an exemplar", p.Name, series)
		}
	}
}
