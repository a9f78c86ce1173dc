//go:build release

package fieldcases_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// SamSaffron/term-llm#790 (fix, 2026-06-09) and #918 (fix, 2026-07-14),
// dbos-inc/dbos-transact-py#703 (fix, 2026-06-02): after a cancellation was stored, the worker
// overwrote it with success, failure or a timeout, and even scheduled a retry. Conversely, a
// cancellation based on an old snapshot overwrote a run that had just finished.

// terminalRow selects the columns of a finished run that must never change.
const terminalRow = `SELECT status || ' ' || revision || ' ' || coalesce(result::text, '-') || ' ' ||
	coalesce(failure::text, '-') || ' ' || finished_at || ' ' || updated_at
	FROM leasehold.agent_runs WHERE run_id = $1`

// leftovers counts the rows that could make a finished run execute again.
const leftovers = `SELECT (SELECT count(*) FROM leasehold.run_queue WHERE run_id = $1)
	+ (SELECT count(*) FROM leasehold.run_waits WHERE run_id = $1)
	+ (SELECT count(*) FROM leasehold.worker_leases WHERE run_id = $1)`

func TestLateResultDoesNotOverwriteCancelledRun(t *testing.T) {
	t.Parallel()
	w, f := newWorld(t), lab.NewTool(t)
	cancelled := make(chan struct{})
	arrived := make(chan struct{}, 10)
	patient := func(cfg map[string]any) {
		cfg["timeout"], cfg["capabilities"].(map[string]any)["max_request"] = "90s", "90s"
	}
	w.AddTool("pay", f, tools.ClassOperationQuery, patient)
	w.AddTool("decline", newRefuser(t, func(r *http.Request) string {
		arrived <- struct{}{}
		select {
		case <-cancelled:
		case <-r.Context().Done():
		}
		return `{"error":"card declined"}`
	}), tools.ClassOperationQuery, patient)
	f.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			arrived <- struct{}{}
			a.Wait(cancelled)
		}
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "lost" {
				a.Drop()
			}
		}
	})
	longClaims := []lab.Option{
		lab.Set("dispatcher.claim_ttl", "120s"), lab.Set("dispatcher.drain_timeout", "95s"),
		lab.Set("reconciler.claim_ttl", "120s"), lab.Set("reconciler.drain_timeout", "95s"),
	}
	w.Start("worker")
	w.Start("dispatcher", longClaims...)
	w.Start("reconciler", longClaims...)
	// The outcome of each call is still recorded on its operation.
	outcomes := map[string]struct{ tool, status, by string }{
		"done":    {"pay", "succeeded", "response"},
		"refused": {"decline", "failed_final", "response"},
		"lost":    {"pay", "succeeded", "query"},
	}
	runs, before := map[string]protocol.RunID{}, map[string]string{}
	for step, outcome := range outcomes {
		runs[step] = w.Submit(store.NewTask{Input: lab.Plan(
			lab.Step{ID: step, Tool: outcome.tool}, lab.Step{ID: "next", Tool: "pay", Needs: []string{step}},
		)})
	}
	w.Until("all three are being sent", func() bool { return len(arrived) == len(outcomes) })
	for step, run := range runs {
		if a := w.Cancel(run); a.Code != 0 || !strings.Contains(a.Out, "cancelled") {
			t.Errorf("%s: cancel: %+v", step, a)
		}
		before[step] = w.Text(terminalRow, run.String())
	}
	close(cancelled)
	for step, outcome := range outcomes {
		run := runs[step]
		op := w.UntilOp(lab.OpID(run, step), protocol.OperationStatus(outcome.status))
		if op.ResolvedBy != outcome.by {
			t.Errorf("%s: operation %+v", step, op)
		}
		if after := w.Text(terminalRow, run.String()); after != before[step] || !strings.HasPrefix(after, "cancelled ") {
			t.Errorf("%s: the run was\n%s\nand is\n%s", step, before[step], after)
		}
		if n := w.Number(leftovers, run.String()); n != 0 {
			t.Errorf("%s: %d things would bring the run back", step, n)
		}
		if row := w.Op(lab.OpID(run, "next")); row.Status != "" {
			t.Errorf("%s: the next step was planned: %+v", step, row)
		}
		if n := w.Number(`SELECT count(*) FROM leasehold.run_journal WHERE run_id = $1
			AND revision > (SELECT revision FROM leasehold.run_journal WHERE run_id = $1 AND kind = 'cancel')`, run.String()); n != 0 {
			t.Errorf("%s: %d writes came after the cancel", step, n)
		}
	}
}

// A trigger pauses the worker's completion before it commits, so that the cancellation has to wait
// for it.
func TestCancelAfterCompletionFailsAndChangesNothing(t *testing.T) {
	t.Parallel()
	w, f := newWorld(t), lab.NewTool(t)
	w.AddTool("pay", f, tools.ClassOperationQuery, nil)
	w.Exec(`
		CREATE FUNCTION public.hold_success() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
		BEGIN PERFORM pg_advisory_xact_lock(25); RETURN NULL; END $$;
		CREATE TRIGGER zz_hold AFTER UPDATE ON leasehold.agent_runs
			FOR EACH ROW WHEN (new.status = 'succeeded') EXECUTE FUNCTION public.hold_success()`)
	release := w.Hold(`SELECT pg_advisory_xact_lock(25)`)
	// The lease must outlast the pause. No reconciler runs, so no watchdog ends the session.
	w.Start("worker", lab.Set("worker.lease_ttl", "30s"), lab.Set("worker.heartbeat_interval", "5s"))
	w.Start("dispatcher")
	run := w.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "s", Tool: "pay"})})
	// A starting worker can also wait for other locks.
	const paused = `SELECT pid FROM pg_locks JOIN pg_stat_activity USING (pid)
		WHERE datname = current_database() AND locktype = 'advisory' AND objid = 25 AND NOT granted`
	w.Until("the worker completes the run", func() bool { return w.Number(`SELECT count(*) FROM (`+paused+`) p`) > 0 })
	told := make(chan lab.CommandResult, 1)
	go func() { told <- w.Cancel(run) }()
	w.Until("the cancel waits for the run", func() bool {
		return w.Number(`SELECT count(*) FROM pg_stat_activity WHERE usename LIKE '%operator' AND pg_blocking_pids(pid) && ARRAY(`+paused+`)`) > 0
	})
	release()

	a := <-told
	if a.Code != 4 || !strings.Contains(a.Errors, "succeeded") {
		t.Errorf("cancel returned %+v", a)
	}
	row := w.UntilRun(run, protocol.RunSucceeded)
	before := w.Text(terminalRow, run.String())
	if again := w.Cancel(run); again.Code != 4 {
		t.Errorf("a second cancel: %+v", again)
	}
	if after := w.Text(terminalRow, run.String()); after != before {
		t.Errorf("the run was\n%s\nand is\n%s", before, after)
	}
	if n := w.Number(`SELECT count(*) FROM leasehold.run_journal WHERE run_id = $1 AND revision = $2 AND kind = 'complete'`, run.String(), row.Revision); n != 1 {
		t.Errorf("the last write is not the completion")
	}
	if n := w.Number(`SELECT count(*) FROM leasehold.audit_log WHERE action = 'cancel'`); n != 0 {
		t.Errorf("%d cancels are in the audit log", n)
	}
}
