package slips_test

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/test/internal/slips"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// quickResends shortens the wait for a resend.
func quickResends() map[string]string {
	return map[string]string{"reconciler.interval": "200ms", "reconciler.backoff_base": "200ms", "reconciler.backoff_cap": "1s"}
}

// quickRounds also shortens the wait for a proof of absence. On a busy machine, its short claims
// can leave a first attempt unsent.
func quickRounds() map[string]string {
	settings := quickResends()
	maps.Copy(settings, map[string]string{
		"dispatcher.claim_ttl": "4s", "dispatcher.send_margin": "500ms", "dispatcher.drain_timeout": "2s",
		"reconciler.claim_ttl": "4s", "reconciler.drain_timeout": "2s",
	})
	return settings
}

// afterCharge returns a program whose workflow "order" charges, with an undo if its input is true, and then calls next.
func (s *shop) afterCharge(next func(ctx context.Context, run *workflow.Run, in slips.Item) error) runner.Program {
	refund := functool.Define("refund", functool.Options{}, s.act)
	plain := functool.Define("charge", functool.Options{}, s.act)
	p := runner.Builtins()
	p.Tools = append(p.Tools, plain.Factory(), refund.Factory())
	p.Workflows = append(p.Workflows, workflow.Define("order", func(ctx context.Context, run *workflow.Run, undoes bool) (string, error) {
		charge := plain
		if undoes {
			charge = plain.WithUndo(refund)
		}
		if _, err := charge.Call(ctx, run, "pay", slips.Item{Task: string(run.TaskID()), Name: "charge"}); err != nil {
			return "", err
		}
		return run.Tenant(), next(ctx, run, slips.Item{Task: string(run.TaskID()), Name: "a"})
	}))
	return p
}

func submit(w *lab.World, task, undoes string) protocol.RunID {
	return w.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: "order", Input: json.RawMessage(undoes)})
}

func awaitBugInInbox(w *lab.World, run protocol.RunID) {
	w.Until("the call enters the inbox", func() bool {
		if row := w.Run(run); row.Status == "failed" {
			w.T.Fatalf("the run has failed: %s", row.Failure)
		}
		return w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE run_id = $1 AND attention LIKE 'the tool has a bug%'`, run.String()) == 1
	})
}

func TestReadWithABugWaitsOnlyIfAnUndoIsAtStake(t *testing.T) {
	t.Parallel()
	var (
		s     shop
		fixed atomic.Bool
	)
	rate := functool.Define("rate", functool.Options{ReadOnly: true, Attempts: 2}, func(context.Context, slips.Item) (float64, error) {
		return map[bool]float64{false: math.NaN()}[fixed.Load()], nil
	})
	p := s.afterCharge(func(ctx context.Context, run *workflow.Run, in slips.Item) error {
		_, err := rate.Call(ctx, run, "a", in)
		return err
	})
	p.Tools = append(p.Tools, rate.Factory())
	w, settings := labtest.New(t, &programs), quickRounds()
	s.start(t, w, p, settings)
	undoable := submit(w, "undoable", "true")
	w.UntilRun(submit(w, "plain", "false"), protocol.RunFailed)
	awaitBugInInbox(w, undoable)
	fixed.Store(true)
	w.UntilRun(undoable, protocol.RunSucceeded)
	s.expectEffects(t, "undoable", "")
}

func TestWriteWithABugWaitsForAnOperatorsResend(t *testing.T) {
	t.Parallel()
	var (
		s       shop
		carrier atomic.Pointer[string]
	)
	options := functool.Options{AbsenceIsProof: true, Attempts: 1, Timeout: time.Second, MaxRequest: time.Second}
	ship := functool.Define("ship", options, func(ctx context.Context, in slips.Item) (slips.Item, error) {
		in.Note = *carrier.Load()
		return s.act(ctx, in)
	}).WithQuery(func(_ context.Context, in slips.Item) (slips.Item, error) { return in, functool.ErrAbsent })
	ship.Compensate = &workflow.Compensation{Tool: "refund"} // a call's own undo is not at stake
	p := s.afterCharge(func(ctx context.Context, run *workflow.Run, in slips.Item) error {
		_, err := ship.Call(ctx, run, "a", in)
		return err
	})
	p.Tools = append(p.Tools, ship.Factory())
	w := labtest.New(t, &programs)
	s.start(t, w, p, quickRounds())
	resent, cancelled := submit(w, "resent", "true"), submit(w, "cancelled", "true")
	w.UntilRun(submit(w, "plain", "false"), protocol.RunFailed)
	awaitBugInInbox(w, resent)
	awaitBugInInbox(w, cancelled)

	carrier.Store(new("post"))
	if err := w.Operator.CancelRun(w.Ctx, cancelled, tester); err != nil {
		t.Fatal(err)
	}
	w.UntilOp(lab.OpID(cancelled, "a"), protocol.OperationFailedFinal)
	s.expectEffects(t, "resent", "")
	w.Until("the resend is authorized between two rounds", func() bool {
		op, err := w.Operator.GetOperation(w.Ctx, lab.OpID(resent, "a"))
		return err == nil && w.Operator.AuthorizeResend(w.Ctx, op.OperationID, op.Revision, true, tester) == nil
	})
	w.UntilRun(resent, protocol.RunSucceeded)
	s.expectEffects(t, "resent", "a")
}

func TestNewFieldWaitsForASenderOfItsRelease(t *testing.T) {
	t.Parallel()
	type gift struct {
		slips.Item

		Gift bool
	}
	var s shop
	ship := functool.Define("ship", functool.Options{}, func(ctx context.Context, in gift) (slips.Item, error) { return s.act(ctx, in.Item) })
	next := s.afterCharge(func(ctx context.Context, run *workflow.Run, in slips.Item) error {
		if in.Task == "call" {
			_, err := ship.Call(ctx, run, "a", gift{in, true})
			return err
		}
		undone := workflow.Tool[slips.Item, slips.Item]{Name: "ship", Compensate: &workflow.Compensation{Tool: "ship", Request: gift{in, true}}}
		_, err := undone.Call(ctx, run, "a", in)
		return workflow.Fail(err)
	})
	next.Tools = append(next.Tools, ship.Factory())
	w := labtest.New(t, &programs)
	// An old worker runs the undo, so only the signature from its registration can protect it.
	s.start(t, w, next, map[string]string{"worker.workflows": "order"}, runner.RoleWorker)
	stopOld := s.start(t, w, runner.Program{Workflows: runner.Builtins().Workflows, Tools: s.tools()}, quickResends())
	call := w.Submit(store.NewTask{TaskID: "call", Tenant: "acme", Workflow: "order", Input: json.RawMessage("true")})
	submit(w, "undo", "false")
	w.UntilRun(w.Submit(store.NewTask{TaskID: "mistake", Input: lab.Plan(lab.Step{ID: "a", Tool: "ship", Request: map[string]bool{"Gifts": true}})}), protocol.RunFailed)
	w.Until("the old senders have refused the call and the undo twice", func() bool {
		if w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'failed_final'`) > 1 {
			t.Fatal("a request of the new release was rejected")
		}
		return w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'unknown' AND attempts > 2`) == 2
	})
	if strings.Contains(s.logged(), "paused") {
		t.Errorf("the tool was paused:\n%s", s.logged())
	}
	stopOld()
	s.start(t, w, next, quickResends())
	w.Until("all runs end", func() bool {
		return w.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL`) == 0
	})
	s.expectEffects(t, "call", "a")
	s.expectEffects(t, "undo", "a a")
	if tenant := w.Text(`SELECT result #>> '{}' FROM leasehold.agent_runs WHERE run_id = $1`, call.String()); tenant != "acme" {
		t.Errorf("the workflow has read the tenant %q", tenant)
	}
}

func TestUndoWaitsForASenderThatKnowsItsResult(t *testing.T) {
	t.Parallel()
	var s shop
	p := s.afterCharge(func(context.Context, *workflow.Run, slips.Item) error { return workflow.Fail(nil) })
	w := labtest.New(t, &programs)
	s.start(t, w, p, nil, runner.RoleWorker)
	// The charge is of the next release, while the worker and the refund are not.
	p.Tools = append(s.tools()[1:], functool.New("charge", functool.Options{}, func(context.Context, slips.Item) (map[string]bool, error) {
		return map[string]bool{"Gift": true}, nil
	}))
	s.start(t, w, p, nil, runner.RoleDispatcher)
	submit(w, "order", "true")
	const status = `SELECT min(status) FROM leasehold.tool_operations WHERE tool_name = 'refund' AND status IN ('unknown', 'failed_final')`
	w.Until("the refund is answered", func() bool { return w.Text(status) != "null" })
	if got := w.Text(status); got != "unknown" {
		t.Errorf("the refund is %s", got)
	}
}
