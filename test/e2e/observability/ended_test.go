//go:build suite

package observability_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// One run is cancelled while it waits for its operation, and one has used up its attempts.
// A passed deadline would not do: the deadline sweep may fail that run first, and records no span.
func TestRunThatEndsWithoutExecutionGetsRootSpan(t *testing.T) {
	t.Parallel()
	w, f, c := labtest.New(t, &programs), lab.NewTool(t), newCollector(t)
	w.AddTool("pay", f, tools.ClassOperationQuery, nil)
	w.Override(map[string]string{"tracing.endpoint": c.URL, "worker.park_after": "100ms"})
	exhausted := w.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "first", Tool: "pay"}), MaxAttempts: 1})
	w.AcquireRun(w.Open("worker", nil), exhausted, time.Millisecond)
	worker := w.Start("worker")
	parked := w.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "first", Tool: "pay"})})
	w.Until("it is parked", func() bool {
		return w.Text(`SELECT coalesce(string_agg(kind, ' ' ORDER BY revision), '') FROM leasehold.run_journal WHERE run_id = $1`, parked.String()) == "start plan park"
	})
	w.UntilRun(exhausted, protocol.RunFailed)
	if a := w.Leasehold(append(w.AsOperator(), "LEASEHOLD_TRACING_ENDPOINT="+c.URL),
		"run", "cancel", parked.String(), "--actor", "ann", "--reason", "ordered twice"); a.Code != 0 || a.Errors != "" {
		t.Fatalf("cancel: %+v", a)
	}
	worker.Terminate()
	worker.Wait()
	for run, want := range map[protocol.RunID]struct{ service, status string }{
		parked: {"leasehold-operator", "cancelled"}, exhausted: {"leasehold-worker", "failed"},
	} {
		var roots []span
		for _, s := range c.of(run.TraceID()) {
			if s.GetName() == "run" {
				roots = append(roots, s)
			}
		}
		if len(roots) != 1 || roots[0].id() != run.TraceID()[16:] || roots[0].parent() != "" || roots[0].service != want.service ||
			attribute(roots[0].GetAttributes(), "leasehold.status") != want.status {
			t.Errorf("the root spans of the run that is %s: %v", want.status, roots)
			continue
		}
		for _, s := range c.of(run.TraceID()) {
			if s.GetName() == "execute" && (s.parent() != roots[0].id() || s.GetStartTimeUnixNano() < roots[0].GetStartTimeUnixNano()) {
				t.Errorf("an execution that is not within its run: %v", s)
			}
		}
	}
}

func TestCancelSucceedsWhenCollectorIsDown(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	run := w.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "first", Tool: "pay"})})
	a := w.Leasehold(append(w.AsOperator(), "LEASEHOLD_TRACING_ENDPOINT=http://127.0.0.1:1"),
		"run", "cancel", run.String(), "--actor", "ann", "--reason", "ordered twice")
	if a.Code != 0 || w.Run(run).Status != string(protocol.RunCancelled) {
		t.Errorf("%+v, and the run is %s", a, w.Run(run).Status)
	}
}
