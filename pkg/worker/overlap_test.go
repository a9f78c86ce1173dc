package worker_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestCompensateWaitsForALateAttempt(t *testing.T) {
	t.Parallel()
	const window = 2 * time.Second
	b, cfg := setup(t), fast()
	cfg.Tools = map[string]tools.Capabilities{
		"put":  {Class: tools.ClassNone, Repeatable: true, MaxRequestMS: window.Milliseconds()},
		"echo": {Class: tools.ClassNone, MaxRequestMS: 1000},
	}
	put := workflow.Tool[int, int]{Name: "put", Compensate: &workflow.Compensation{Tool: "echo", Request: 0}}
	b.start(t, cfg, b.open(t, "worker", 2), code(func(ctx context.Context, r *workflow.Run) error {
		if _, err := put.Call(ctx, r, "put", 1); err != nil {
			return err
		}
		return r.Compensate(ctx, "put")
	}).workflow())
	b.serve(t, echo)
	run := b.create(t, store.NewTask{Workflow: "w"})

	// The first attempt gets an error, and its resend succeeds at once.
	ctx, dispatcher, reconciler := t.Context(), b.open(t, "dispatcher", 1), b.open(t, "reconciler", 1)
	var first []store.ClaimedOperation
	eventually(t, "the first attempt", func() bool {
		first, _ = dispatcher.ClaimOperations(ctx, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"put": 1}, TTL: time.Minute})
		return len(first) == 1
	}, func() any { return first })
	if _, err := dispatcher.CompleteOperations(ctx, []store.OperationResult{{
		Claim: first[0].Claim, Call: protocol.NewCallID(), Digest: first[0].Digest, Status: protocol.OperationUnknown, Basis: "unknown",
		Evidence: []byte(`{"answered": true, "window": {"left_ms": 2000, "max_request_ms": 2000}}`),
	}}); err != nil {
		t.Fatal(err)
	}
	var taken []store.Doubt
	eventually(t, "a round", func() bool {
		taken, _ = reconciler.TakeDoubts(ctx, protocol.NewOwner(), map[string]int{"put": 1}, time.Minute)
		return len(taken) == 1
	}, func() any { return taken })
	grant, err := reconciler.GrantResend(ctx, taken[0].Claim, protocol.NewCallID(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := reconciler.ResolveOperations(ctx, []store.Resolution{{
		Claim: grant, Call: protocol.NewCallID(), Digest: first[0].Digest, Status: protocol.OperationSucceeded, Basis: "succeeded",
		ResolvedBy: "retry", Result: []byte("1"),
	}}); err != nil {
		t.Fatal(err)
	}

	b.awaitStatus(t, run, protocol.RunSucceeded)
	gap := b.number(t, `SELECT leasehold.milliseconds(max(created_at) FILTER (WHERE step_id = 'put.undo') - max(unknown_since))::int FROM leasehold.tool_operations`)
	if gap < int(window.Milliseconds()) {
		t.Errorf("the undo was registered %d ms after the first attempt, which could act for %s", gap, window)
	}
}
