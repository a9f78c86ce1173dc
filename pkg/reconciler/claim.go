package reconciler

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// intake returns the claim loop, which starts a round for each claimed operation. The loop also claims operations of
// paused tools, because a late response can resolve an operation without calling the tool. The database refuses resends
// during a pause anyway.
func (r *Reconciler) intake(calls *sending.CallGroup) sending.Intake {
	return sending.Intake{
		Slots:    r.slots,
		Batch:    r.cfg.Batch,
		Poll:     r.cfg.Poll,
		Full:     r.backlogFull,
		Notified: r.notified,
		Find:     r.toolsWithWork,
		Claim: func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			if !r.unknownDue.consume(fallbackIntervals * r.cfg.Poll) {
				return nil, nil // Reconciler.watch has found no due operation
			}
			return sending.ClaimGroups(ctx, r.tools, offer, r.toolsWithWork, func(ctx context.Context, offer map[string]int) (map[string]int, error) {
				return r.claim(ctx, r.store.TakeDoubts, r.slots, offer, calls)
			})
		},
		Beat:   func() { r.hooks.Beat("take doubts") },
		Logger: r.log,
	}
}

// toolsWithWork returns the tools that have an unknown operation due.
func (r *Reconciler) toolsWithWork(ctx context.Context) ([]string, error) {
	call, stop := context.WithTimeout(context.WithoutCancel(ctx), r.cfg.StoreTimeout)
	defer stop()
	names, err := r.store.DueTools(call)
	if len(names) > 0 || err != nil {
		r.unknownDue.set()
	}
	return names, err
}

// takeFunc is a store method that claims unknown operations.
type takeFunc = func(context.Context, protocol.Owner, map[string]int, time.Duration) ([]store.Doubt, error)

// claim claims unknown operations and starts a round for each. Its database call continues even if ctx ends. An
// interrupted call could still commit the claim, which would block the operations until the claim expires.
func (r *Reconciler) claim(
	ctx context.Context, take takeFunc, slots *sending.Slots, offer map[string]int, calls *sending.CallGroup,
) (map[string]int, error) {
	owner := protocol.NewOwner()
	before := protocol.Now()
	call, stop := context.WithTimeout(context.WithoutCancel(ctx), r.cfg.StoreTimeout)
	ops, err := take(call, owner, offer, r.cfg.ClaimTTL)
	stop()
	after := protocol.Now()
	r.hooks.Taken(len(ops), before.Elapsed(), err)
	if err != nil || len(ops) > 0 || slots.Truncated() {
		r.unknownDue.set() // there may be more
	}
	if err != nil {
		return nil, fmt.Errorf("take up doubts for owner %s: %w", owner, err)
	}
	got := make(map[string]int, len(offer))
	for _, d := range ops {
		got[d.Tool]++
		slots.Take(d.Tool)
		calls.Go(func(ctx context.Context) {
			defer slots.Free(d.Tool)
			ctx, span := r.cfg.Tracer.Doubt(ctx, spanOf(d.ClaimedOperation))
			c, ok := r.runRound(ctx, r.newRound(d, before, after, calls))
			if !ok {
				span.End()
				return
			}
			c.span = span // Reconciler.settled ends the span once the conclusion is stored
			r.writer.Add(c)
		})
	}
	return got, nil
}

// spanOf returns the span attributes of an operation.
func spanOf(op store.ClaimedOperation) tracing.Call {
	return tracing.Call{
		RunID: op.RunID, OperationID: op.Claim.OperationID, StepID: op.StepID, Tool: op.Tool, Attempt: op.Attempt,
	}
}

// callTool makes one request to the round's tool. The request has its own span and carries that
// span's trace context.
func (r *Reconciler) callTool(
	ctx context.Context, verb string, rd round, request tools.Request, deadline sending.Deadline, do callFunc,
) sending.Verdict {
	attrs := spanOf(rd.op.ClaimedOperation)
	attrs.Attempt = request.Attempt
	ctx, span := r.cfg.Tracer.Call(ctx, verb, attrs)
	defer span.End()
	request.TraceParent = tracing.TraceParent(ctx)
	v := do(rd.calls.CallContext(ctx, deadline), r.log, rd.tool, request, deadline)
	span.Answered(string(v.Kind), v.Status == protocol.OperationUnknown)
	return v
}

// backlogFull reports whether too many conclusions are waiting to be stored. Claiming stops while
// they are.
func (r *Reconciler) backlogFull() bool {
	results, bytes := r.writer.Backlog()
	return results >= r.cfg.BacklogResults || bytes >= r.cfg.BacklogBytes
}

// grantDeadline returns the send deadline of a grant that was requested at the given instant.
func (r *Reconciler) grantDeadline(rd round, before protocol.Instant) sending.Deadline {
	return sending.CallDeadline(before.Elapsed, rd.tool, r.cfg.ClaimTTL, r.cfg.Margin)
}
