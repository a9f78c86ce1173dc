package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// cancellation is a journaled cancelRecord, for one step.
type cancellation struct {
	position int
	timedOut bool
}

// saveCancel journals a cancellation under step id.
func (r *Run) saveCancel(ctx context.Context, id protocol.StepID, c cancelRecord) error {
	r.journal.addCancel(c, math.MaxInt)
	return r.saveEvent(ctx, id, record{Cancel: &c})
}

// cancelUnsent cancels the calls that no dispatcher has claimed, and reads their new status.
func (b *batch) cancelUnsent(ctx context.Context, id protocol.StepID, timedOut bool) error {
	var steps []protocol.StepID
	for _, c := range b.calls {
		// A second record for a call that was sent would reset the run's attempts on every replay.
		if len(b.open(c)) > 0 && b.journal.cancels[c.op.Step].position < c.op.position {
			steps = append(steps, c.op.Step)
		}
	}
	if len(steps) == 0 {
		return nil
	}
	if err := b.saveCancel(ctx, id, cancelRecord{Steps: steps, TimedOut: timedOut}); err != nil {
		return err
	}
	// Each read may show that an operation was amended to another one.
	for read := []protocol.OperationID(nil); ; {
		open := b.open(b.calls...)
		if len(open) == 0 || slices.Equal(open, read) {
			return nil
		}
		read = open
		if err := b.Run.await(ctx, waitSet{Awaited{Operations: open}, []time.Time{{}}}); err != nil {
			return err
		}
	}
}

// sent lists the calls that have taken effect or still may.
func (b *batch) sent() (steps []protocol.StepID) {
	for _, c := range b.calls {
		if len(b.open(c)) > 0 || b.journal.last(c.op).Status == protocol.OperationSucceeded {
			steps = append(steps, c.op.Step)
		}
	}
	return steps
}

// cancelledByTimeout reports whether a timeout cancelled the call.
func (b *batch) cancelledByTimeout(c pendingCall) bool {
	cancel := b.journal.cancels[c.op.Step]
	return cancel.timedOut && cancel.position > c.op.position && b.journal.last(c.op).Status == protocol.OperationCancelled
}

// cancelsOnTimeout reports whether err is a timeout that cancels unsent calls. It does so only under
// strict replay: released programs may rely on a call being sent after its timeout.
func (r *Run) cancelsOnTimeout(ctx context.Context, err error) bool {
	_, supported := r.backend.(EventBackend)
	return supported && r.options.Strict && r.over() == nil && errors.Is(ctx.Err(), context.DeadlineExceeded) && errors.Is(err, context.Cause(ctx))
}

// abandon ends a batch that timed out before all its calls were registered. An earlier execution may
// have registered some of them, or an earlier version.
func (b *batch) abandon(ctx context.Context, id protocol.StepID) error {
	var registered []pendingCall
	for _, c := range b.calls {
		if op, ok := b.journal.binding(c.intent.Step); ok {
			registered = append(registered, pendingCall{op: op})
		}
	}
	b.calls = registered
	if err := b.cancelUnsent(ctx, id, true); err != nil {
		return err
	}
	return b.timeoutError(ctx, id)
}

// finish returns the results after a wait. Calls that are still open have timed out.
func (b *batch) finish(ctx context.Context, id protocol.StepID) ([]Result, error) {
	if err := b.cancelUnsent(ctx, id, true); err != nil {
		return nil, err
	}
	if len(b.open(b.calls...)) > 0 || slices.ContainsFunc(b.calls, b.cancelledByTimeout) {
		return nil, b.timeoutError(ctx, id)
	}
	return b.results()
}

// timeoutError is the outcome of a step whose deadline passed. It is permanent unless every call was
// sent: then another attempt can wait for them again.
func (b *batch) timeoutError(ctx context.Context, id protocol.StepID) error {
	err := timedOut(ctx, id, len(b.sent()) > 0)
	if len(b.calls) == 0 || slices.ContainsFunc(b.calls, b.cancelledByTimeout) {
		err = Fail(err)
	}
	if err = b.fail(id, err); b.over() == nil {
		// If the workflow returns the error, a task retry sends the cancelled calls.
		last := &b.failures[len(b.failures)-1]
		last.journaled = true
		for _, c := range b.calls {
			last.steps = append(last.steps, c.op.Step)
		}
	}
	return err
}

func timedOut(ctx context.Context, id protocol.StepID, mayTakeEffect bool) error {
	err := fmt.Errorf("step %q: %w", id, cmp.Or(context.Cause(ctx), context.DeadlineExceeded))
	if mayTakeEffect {
		return fmt.Errorf("%w: %w", err, ErrMayTakeEffect)
	}
	return err
}
