//go:build release

package repeat_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// rejectingFirst returns the URL of a front of the tool that rejects the first call.
func rejectingFirst(t *testing.T, tool *lab.Tool) string {
	t.Helper()
	target, err := url.Parse(tool.URL)
	if err != nil {
		t.Fatal(err)
	}
	var rejected atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && !rejected.Swap(true) {
			http.Error(w, "declined", http.StatusPaymentRequired)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return front.URL + "/effects"
}

func refund(options string) store.NewTask {
	return store.NewTask{Input: fmt.Appendf(nil, `{"steps": [{"id": "refund", "tool": "refund", "request": {"charge": "ch_1"}, %s}]}`, options)}
}

func TestFiftyRacingTasksCauseOneEffect(t *testing.T) {
	t.Parallel()
	w, tool := labtest.New(t, &programs), lab.NewTool(t)
	committed, killed := make(chan lab.Arrival, 100), make(chan struct{})
	tool.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			committed <- *a
			a.Wait(killed)
		}
	})
	w.AddToolAt("refund", rejectingFirst(t, tool), tools.ClassOperationQuery, func(cfg map[string]any) {
		capabilities := cfg["capabilities"].(map[string]any)
		capabilities["intent_key"], capabilities["once_within"] = "/charge", "720h"
	})
	processes := map[string]*lab.Process{}
	start := func(role string, n int) {
		name := fmt.Sprint(role, n)
		processes[name] = w.Start(role, lab.Named(name), lab.Set("worker.park_after", "200ms")).Ready()
	}
	for n := range 3 {
		start("worker", n)
		start("dispatcher", n)
	}
	start("reconciler", 0)
	tasks := make([]store.NewTask, 50)
	for i := range tasks {
		tasks[i] = refund([]string{`"on_repeat": "fail"`, `"on_repeat": "reuse"`}[i%2])
	}
	runs := w.SubmitAll(tasks...)

	// The effect exists, and its response is lost with its dispatcher.
	w.Until("the effect", func() bool { return len(committed) > 0 })
	holder := <-committed
	processes[holder.Client].Kill()
	processes["worker0"].Kill()
	close(killed)
	start("worker", 0)
	w.Until("all runs to end", func() bool { return w.Number(`SELECT count(*) FROM leasehold.worker_leases`) == 0 })

	var stopped protocol.OperationID
	for i, run := range runs {
		op, err := w.Operator.GetOperation(w.Ctx, lab.OpID(run, "refund"))
		if err != nil {
			t.Fatal(err)
		}
		if op.Repeats != holder.Op {
			continue
		}
		end := w.Text(`SELECT status || ' ' || coalesce(result, failure)::text FROM leasehold.agent_runs WHERE run_id = $1`, run.String())
		if !strings.HasPrefix(end, []string{"failed", "succeeded"}[i%2]) || !strings.Contains(end, string(holder.Op)) {
			t.Errorf("task %d: %s", i, end)
		}
		if i%2 == 0 {
			stopped = op.OperationID
		}
	}
	statuses := w.Text(`SELECT string_agg(status || ' ' || n, ', ' ORDER BY status) FROM (SELECT status, count(*) AS n FROM leasehold.tool_operations GROUP BY 1) s`)
	if statuses != "cancelled 48, failed_final 1, succeeded 1" || len(tool.All()) != 1 {
		t.Fatalf("operations: %s; %d requests", statuses, len(tool.All()))
	}
	w.Until("the metric to count 48 repeats", func() bool {
		const series = `leasehold_repeats_stopped_total{tool="refund"}`
		return processes["worker0"].Metric(series)+processes["worker1"].Metric(series)+processes["worker2"].Metric(series) == 48
	})
	expectDeliberateRepeats(t, w, tool, holder.Op, stopped)
}

func expectDeliberateRepeats(t *testing.T, w *lab.World, tool *lab.Tool, holder, stopped protocol.OperationID) {
	t.Helper()
	cli := func(args ...string) string { return w.Leasehold(w.AsOperator(), args...).Must(t) }
	if shown := cli("operation", "show", string(stopped), "-o", "json"); !strings.Contains(shown, fmt.Sprintf(`"repeats": %q`, holder)) {
		t.Errorf("no link to the holder: %s", shown)
	}
	op, err := w.Operator.GetOperation(w.Ctx, stopped)
	if err != nil {
		t.Fatal(err)
	}
	cli("task", "retry", string(op.TaskID), "--reason", "not allowed yet")
	w.UntilRun(w.ActiveRun(op.TaskID), protocol.RunFailed)
	cli("operation", "allow-repeat", string(stopped), "--reason", "the bank returned the refund")
	cli("task", "retry", string(op.TaskID), "--reason", "allowed")
	second := w.ActiveRun(op.TaskID)
	w.UntilRun(second, protocol.RunSucceeded)

	options := fmt.Sprintf(`"follows": %q, "on_repeat": "reuse"`, lab.OpID(second, "refund"))
	for _, run := range w.SubmitAll(refund(options), refund(options), refund(options)) {
		w.UntilRun(run, protocol.RunSucceeded)
	}
	if len(tool.All()) != 3 {
		t.Errorf("%d requests, want the first, an allowed one and one that follows it", len(tool.All()))
	}
	cli("doctor", "--ledger")
}
