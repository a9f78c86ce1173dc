package workflow

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// A replay creates the code's contexts again, each with its full timeout. To make a timeout
// durable, the first step that waits under a deadline journals the time left. On replay that step
// maps the new deadline to the journaled one, for all steps that use the same context.

// local converts a time of the database's clock.
func (r *Run) local(at time.Time) time.Time { return r.began.Add(at.Sub(r.state.Now)) }

// durableContext returns ctx with its journaled deadline, and the function to call before a
// step waits or registers an operation under it.
func (r *Run) durableContext(ctx context.Context, id protocol.StepID) (_ context.Context, record, cancel func()) {
	nothing := func() {}
	deadline, ok := ctx.Deadline()
	if own, _ := r.ctx.Deadline(); !ok || deadline.Equal(own) {
		return ctx, nothing, nothing
	}
	key := deadline.Sub(r.began)
	if at, ok := r.journal.timeouts[id]; ok {
		put(&r.deadlines, key, r.local(at))
	}
	if durable, ok := r.deadlines[key]; ok {
		ctx, cancel := context.WithDeadline(ctx, durable)
		return ctx, nothing, cancel
	}
	return ctx, func() {
		if _, recorded := r.deadlines[key]; !recorded {
			put(&r.deadlines, key, deadline)
			r.pending = append(r.pending, note{step: id, TimeoutMillis: new(time.Until(deadline).Milliseconds())})
		}
	}, nothing
}
