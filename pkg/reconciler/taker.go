package reconciler

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// intake is the reconciler's way of taking work: it starts an inquiry for each
// doubt taken up. A pause of the tool does not hold it back: a doubt may end by
// a late answer, and the database refuses re-sends during a pause anyway.
func (r *Reconciler) intake(flights *sending.Flights) sending.Intake {
	return sending.Intake{
		Slots: r.slots,
		Batch: r.cfg.Batch,
		Poll:  r.cfg.Poll,
		Full:  r.full,
		Hint:  r.hint,
		Find:  r.finder(),
		Take: func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			return r.take(ctx, offer, flights)
		},
		Beat:   func() { r.hooks.Beat("take doubts") },
		Logger: r.log,
	}
}

// finder returns the query for tools with due operations, or nil if the store has none.
func (r *Reconciler) finder() func(context.Context) ([]string, error) {
	if r.store.finder == nil {
		return nil
	}
	return func(ctx context.Context) ([]string, error) {
		call, stop := context.WithTimeout(context.WithoutCancel(ctx), r.cfg.StoreTimeout)
		defer stop()
		names, err := r.store.finder.DueTools(call)
		if len(names) > 0 {
			r.doubtsDue.tell()
		}
		return names, err
	}
}

// take takes up doubts and starts an inquiry for each. The call does not end
// with ctx: doubts whose taking is not heard of are held for nothing.
func (r *Reconciler) take(ctx context.Context, offer map[string]int, flights *sending.Flights) (map[string]int, error) {
	if !r.doubtsDue.take(unasked * r.cfg.Poll) {
		return nil, nil // the watch has seen none
	}
	owner := protocol.NewOwner()
	asked := protocol.Now()
	call, stop := context.WithTimeout(context.WithoutCancel(ctx), r.cfg.StoreTimeout)
	doubts, err := r.store.TakeDoubts(call, owner, offer, r.cfg.ClaimTTL)
	stop()
	told := protocol.Now()
	r.hooks.Taken(len(doubts), asked.Elapsed(), err)
	if err != nil || len(doubts) > 0 || r.slots.Unasked() {
		r.doubtsDue.tell() // there may be more
	}
	if err != nil {
		return nil, fmt.Errorf("take up doubts for owner %s: %w", owner, err)
	}
	got := make(map[string]int, len(offer))
	for _, d := range doubts {
		got[d.Tool]++
		r.slots.Take(d.Tool)
		flights.Go(func(ctx context.Context) {
			defer r.slots.Give(d.Tool)
			ctx, span := r.cfg.Tracer.Doubt(ctx, traced(d.ClaimedOperation))
			c, ok := r.inquire(ctx, r.newInquiry(d, asked, told))
			if !ok {
				span.End()
				return
			}
			c.span = span // ends when the ledger has answered
			r.writer.Add(c)
		})
	}
	return got, nil
}

// traced is an operation as spans have it.
func traced(op store.ClaimedOperation) tracing.Call {
	return tracing.Call{
		RunID: op.RunID, OperationID: op.Claim.OperationID, StepID: op.StepID, Tool: op.Tool, Attempt: op.Attempt,
	}
}

// approach makes one request to a tool about the doubt of q, inside a span of its
// own, whose context goes with the request.
func (r *Reconciler) approach(
	ctx context.Context, verb string, q inquiry, request tools.Request, deadline sending.Deadline,
	do func(context.Context, *slog.Logger, tools.Tool, tools.Request, sending.Deadline) sending.Verdict,
) sending.Verdict {
	of := traced(q.doubt.ClaimedOperation)
	of.Attempt = request.Attempt
	ctx, span := r.cfg.Tracer.Call(ctx, verb, of)
	defer span.End()
	request.TraceParent = tracing.TraceParent(ctx)
	v := do(ctx, r.log, q.tool, request, deadline)
	span.Answered(string(v.Kind), v.Status == protocol.OperationUnknown)
	return v
}

// full: to ask more would only make more answers that cannot be kept.
func (r *Reconciler) full() bool {
	results, bytes := r.writer.Backlog()
	return results >= r.cfg.BacklogResults || bytes >= r.cfg.BacklogBytes
}

// deadline is the end of a right that was asked for at an instant: the database
// counts its own from a later one.
func (r *Reconciler) deadline(asked protocol.Instant) sending.Deadline {
	return sending.NewDeadline(asked.Elapsed, r.cfg.ClaimTTL, r.cfg.Margin)
}
