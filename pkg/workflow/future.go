package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Future is a call, child, signal or timer that the workflow has started. If starting it failed, Get returns the error.
// A workflow that would succeed without having received a call's or child's start error fails with that error instead.
//
// Consecutive starts of calls and children share one database write. That write is sent within 10 ms, and before the
// workflow waits, takes any other step or returns.
type Future[T any] struct{ *future }

// Waitable is a [Future] of any type.
type Waitable interface{ base() *future }

// source is what a future waits for.
type source interface {
	// poll reports whether the outcome is known, and the local time at which it became known. If it is not known, poll adds
	// what the future still waits for to w.
	poll(ctx context.Context, w *waitSet) (at time.Time, ready bool)
	// outcome returns the value or the journaled error. It is called once, when poll has reported
	// ready or ctx has ended.
	outcome(ctx context.Context) (json.RawMessage, error)
}

// canceller is a source whose work can be cancelled: a call or a child.
type canceller interface {
	cancel(ctx context.Context) error
}

var (
	_ canceller = (*batch)(nil)
	_ canceller = (*childSource)(nil)
)

type future struct {
	run  *Run
	id   protocol.StepID
	kind string
	// source is nil if the step has an error, new or journaled.
	source source
	// startFailure is set if the step failed to start in this execution.
	startFailure *stepFailure
	// refusedAt is the value of Run.actions when this call or child failed to start.
	refusedAt *int
	// resolvedAt is Run.actions when the outcome became available to the code.
	resolvedAt int

	// done is set once the outcome is known, and seen once the code has got it.
	done, seen bool
	value      json.RawMessage
	err        error
}

func (f *future) base() *future { return f }

// start begins the step of a future. An error that begin returns is the step's outcome.
func (r *Run) start(ctx context.Context, id protocol.StepID, kind string, begin func(context.Context) (source, error)) *future {
	f := &future{run: r, id: id, kind: kind, done: true}
	if f.err = r.enter(ctx); f.err != nil {
		return f
	}
	defer r.leave()
	r.starting = true
	// The step's later entries are reached only when the code waits for it.
	if f.err = r.takeAt(id, kind, r.journal.startOf(id)); f.err != nil {
		return f
	}
	ctx, f.done = r.withDeadline(ctx, id, true), false
	if _, failed := r.journal.errors[id]; !failed {
		failures := len(r.failures)
		if f.source, f.err = begin(ctx); f.err == nil {
			return f
		}
		f.source = nil
		if len(r.failures) == failures {
			f.err = r.fail(id, f.err)
		}
		f.done = len(r.failures) == failures
		if f.done {
			return f // the execution has ended
		}
		// The code learns of the failure only when it waits.
		f.startFailure, r.failures = new(r.failures[failures]), r.failures[:failures]
	}
	if (kind == "Call" || kind == "Child") && r.journal.startOf(id) == 0 {
		r.sequels.mark(id)
		r.unstarted = append(r.unstarted, f)
		f.refusedAt = new(r.actions)
	}
	return f
}

func (f *future) resolve(ctx context.Context) {
	if f.done {
		return
	}
	r, before := f.run, len(f.run.failures)
	f.done, f.resolvedAt = true, r.actions
	r.reach(r.journal.positions[f.id])
	switch {
	case f.startFailure != nil:
		f.startFailure.journaled = true
		r.addFailure(*f.startFailure)
	case f.source == nil:
		f.err = r.replayError(f.id)
	default:
		f.value, f.err = f.source.outcome(ctx)
	}
	if f.kind == "Signal" && f.err == nil {
		r.sequels.count++
	}
	// Count the failure as having happened at the failed start, not at this wait. Calls that were started in between then count
	// as a reaction to the failure. A replay sees them the same way, because the journal has the error before those calls.
	if n := len(r.failures); f.refusedAt != nil && n > before && r.failures[n-1].expiry == nil {
		r.failures[n-1].actions = *f.refusedAt
	}
}

// unseenStartErrors fails a run that would otherwise succeed without a call or child that it asked for.
func (r *Run) unseenStartErrors() error {
	var errs []error
	for _, f := range r.unstarted {
		if !f.seen {
			f.resolve(r.ctx)
			errs = append(errs, fmt.Errorf("step %q never started: %w", f.id, f.err))
		}
	}
	if errs == nil {
		return nil
	}
	return stepctx.Undecided(errors.Join(errs...))
}

// Get waits for the outcome, and returns the same one when it is called again.
//
// A deadline on ctx is durable. When it passes, a child or an unsent call is cancelled, and the
// outcome is an error that wraps [context.DeadlineExceeded]. To stop waiting for a child without
// cancelling it, use [Select] with a [Timer].
func (f Future[T]) Get(ctx context.Context) (T, error) {
	var zero T
	if err := f.run.resolveAll(ctx, f.future); err != nil {
		return zero, err
	}
	f.seen = true
	if f.err != nil {
		return zero, f.err
	}
	return decodeResult[T](f.run, f.kind, f.id, f.value)
}

// Cancel cancels a child, or a call that is still unsent. If a resumable call has been sent, Cancel ends the context of its
// functool.WhileWanted, even after Get has timed out. Get then waits for the function, and reports how the call ended. For a
// child, Get also waits for the resumable calls of its family. Cancel has no effect on a signal or a timer.
func (f Future[T]) Cancel(ctx context.Context) error {
	r := f.run
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	r.reach(max(r.journal.cancels[f.id].position, r.journal.unwanted[f.id]))
	var err error
	if c, ok := f.source.(canceller); ok && !f.done {
		err = c.cancel(ctx)
	} else if step := r.toUnwant(ctx, f.id); step != "" { // the call has outlasted its timeout
		err = r.saveCancel(ctx, f.id, cancelRecord{Unwanted: step})
	}
	if err != nil {
		return err
	}
	if r.journal.cancels[f.id].explicit {
		r.noteCancelled(f.id)
	}
	return nil
}

// All waits for all futures, even if some fail. It returns their values in order and their errors joined. It parks the
// run once, whereas a loop over Get may park the run for each future. To stop at the first failure, use [AllOrError].
func All[T any](ctx context.Context, run *Run, futures ...Future[T]) ([]T, error) {
	if err := run.resolveAll(ctx, bases(futures)...); err != nil {
		return nil, err
	}
	values, errs := make([]T, len(futures)), make([]error, len(futures))
	for i, f := range futures {
		values[i], errs[i] = f.Get(ctx)
	}
	return values, errors.Join(errs...)
}

// Join waits for futures of any types, even if some fail. Their Get methods then return at once.
// Join does not return the futures' errors. An error from Join means that the execution has ended.
func Join(ctx context.Context, run *Run, futures ...Waitable) error {
	if point, ok := stepctx.InterruptPointOf(ctx); ok {
		return run.awaitInterrupt(ctx, point, bases(futures))
	}
	return run.resolveAll(ctx, bases(futures)...)
}

func bases[W Waitable](futures []W) []*future {
	out := make([]*future, len(futures))
	for i, f := range futures {
		out[i] = f.base()
	}
	return out
}

// resolveAll gives each future its outcome. An error ends the execution.
func (r *Run) resolveAll(ctx context.Context, futures ...*future) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	futures = slices.DeleteFunc(futures, func(f *future) bool { return f.done })
	if len(futures) == 0 {
		return nil
	}
	if child, ok := futures[0].source.(*childSource); ok && len(futures) == 1 {
		if err := child.readAhead(); err != nil {
			return err
		}
	}
	// The future may have been started under another deadline, so the wait has its own id.
	ctx = r.withDeadline(ctx, futures[0].id+"/wait", true)
	defer r.mergeFailures(len(r.failures))
	for len(futures) > 0 {
		if _, err := r.waitFor(ctx, false, futures...); err != nil {
			return err
		}
		// Two futures may wait for the same signal name. The second is no longer ready after the first.
		futures = slices.DeleteFunc(futures, func(f *future) bool {
			if _, ready := f.poll(ctx, &waitSet{}); r.endedError() == nil && (ready || ctx.Err() != nil && !f.mayHaveSignal()) {
				f.resolve(ctx)
			}
			return f.done
		})
	}
	return r.endedError()
}

func (f *future) poll(ctx context.Context, w *waitSet) (time.Time, bool) {
	if f.done || f.source == nil {
		return time.Time{}, true
	}
	return f.source.poll(ctx, w)
}

// mayHaveSignal reports whether the mailbox must be read again before the future can time out.
func (f *future) mayHaveSignal() bool {
	s, ok := f.source.(*signalSource)
	return ok && f.run.mailbox.stale[s.name]
}
