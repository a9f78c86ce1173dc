//go:build suite

package replay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var settler = store.Actor{Name: "ann", Reason: "by phone"}

func TestRunDoesNotBuildOnASettledEffect(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		if _, err := slow.Call(ctx, r, "charge", "charge"); err != nil {
			return "", err
		}
		return echo.Call(ctx, r, "ship", "ship")
	})
	p.until(`EXISTS (SELECT FROM leasehold.tool_operations WHERE status = 'dispatching')`)
	charge := p.inFlight[0]
	id := charge.Claim.OperationID
	outcomes, err := p.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{
		{Claim: charge.Claim, Call: protocol.NewCallID(), Digest: charge.Digest, Status: protocol.OperationUnknown, Basis: "timeout"},
	})
	p.must(err)
	p.must(outcomes[0].Err)
	revision := outcomes[0].Revision
	p.must(p.Operator.SettleOperation(t.Context(), store.Settlement{OperationID: id, Revision: revision, External: "T1", Actor: settler}))
	_, err = p.Operator.DecideOperation(t.Context(), store.Decision{
		OperationID: id, Revision: revision, Status: protocol.OperationSucceeded, Result: []byte(`"x1"`), Actor: settler,
	})
	p.must(err)
	p.ends("failed", "")
	p.retryAs(store.RetryTask{}, "compensated")
}

func TestCompensateFailsForAReusedEffect(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		helper.Call(ctx, r, "holder", "once")
		workflow.Reuse(workflow.Tool[string, string]{Name: "once", Compensate: refundable.Compensate}.Call(ctx, r, "call", "once"))
		helper.Call(ctx, r, "child", "reuse")
		_, call := errors.AsType[*workflow.EffectsError](r.Compensate(ctx, "call"))
		_, child := errors.AsType[*workflow.EffectsError](r.Compensate(ctx, "child"))
		return fmt.Sprint(call, child), nil
	})
	p.ends("true true", "once")
}

func TestUndoDoesNotSendAMaskForAValue(t *testing.T) {
	t.Parallel()
	const response = `{"id":{"$masked":"mask"}}`
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		undo := &workflow.Compensation{Tool: "echo", Request: json.RawMessage(`{"charge": {"$ref": "result#/id"}}`)}
		workflow.Tool[json.RawMessage, struct{}]{Name: "echo", Compensate: undo}.Call(ctx, r, "charge", json.RawMessage(response))
		return "", r.Compensate(ctx, "charge")
	})
	p.until(`NOT EXISTS (SELECT FROM leasehold.worker_leases)`)
	if len(p.effects) != 1 || !p.holds(`EXISTS (SELECT FROM leasehold.failed_undos())`) {
		t.Errorf("want one effect and a failed undo, got %q", p.effects)
	}
}

func TestFailedUndoThatTheCodeIgnoresIsListedUntilItIsSettled(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		undo := &workflow.Compensation{Tool: "flaky", Request: "refund"}
		workflow.Tool[string, string]{Name: "echo", Compensate: undo}.Call(ctx, r, "charge", "charge")
		r.Compensate(ctx, "charge")
		return "done", nil
	})
	p.ends("done", "charge")
	const (
		listed = `SELECT coalesce(string_agg(operation_id, ' '), '') FROM leasehold.failed_undos()`
		kept   = `leasehold.open_work(ARRAY(SELECT run_id FROM leasehold.agent_runs), 'infinity') IS NOT NULL`
	)
	charge := "default/" + p.run().String() + "/charge/1"
	if got := p.Text(listed); got != charge || !p.holds(kept) {
		t.Fatalf("failed undos: %q; kept from the archive: %t", got, p.holds(kept))
	}
	p.must(p.Operator.SettleOperation(t.Context(), store.Settlement{OperationID: protocol.OperationID(charge), Revision: 2, GiveUp: true, Actor: settler}))
	if p.Text(listed) != "" || p.holds(kept+` OR EXISTS (SELECT FROM leasehold.stopped_compensations)`) {
		t.Error("the settled effect is still listed or kept")
	}
}
