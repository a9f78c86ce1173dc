package workflow

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// AllOrError is like [All], but stops waiting when one future fails, and returns a [*PartialError]. Unsent calls among
// the others are then cancelled. Children keep running, unless the workflow fails or cancels them.
//
// If the deadline of ctx passes first, AllOrError ends as [Select] does.
//
// Pass at most about 1,000 futures: whenever one ends, the run wakes and reads the state of all unfinished ones.
func AllOrError[T any](ctx context.Context, run *Run, id StepID, futures ...Future[T]) ([]T, error) {
	if err := run.untilFailure(ctx, id, bases(futures)); err != nil {
		return nil, err
	}
	return All(ctx, run, futures...)
}

// PartialError reports the failure that has ended an [AllOrError]. If the workflow returns it, a task
// retry repeats the failed step, and makes the calls that were cancelled.
type PartialError struct {
	// Step is the future that has failed, and Err is what its Get returns.
	Step StepID
	Err  error
	// Sent lists the other calls and children that have taken effect or still may, as [Selection.Sent] does.
	Sent []StepID
}

func (e *PartialError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *PartialError) Unwrap() error { return e.Err }

// Is matches [ErrMayTakeEffect] if Sent is not empty. Unwrap does not return that error, because a task retry would
// then see a second cause of the failure, which belongs to no step.
func (e *PartialError) Is(target error) bool { return target == ErrMayTakeEffect && len(e.Sent) > 0 }

// untilFailure resolves futures until one fails, and returns a [*PartialError] for it. Step id is journaled as a Select
// that the failed future has won. If all futures succeed, the workflow cannot tell in which order they ended, so the
// step needs no journal entry.
func (r *Run) untilFailure(ctx context.Context, id protocol.StepID, futures []*future) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	// Call use, not take. This step has no journal entry if all futures succeed, so take would treat it as newly added
	// code on every replay.
	if err := r.use(id); err != nil {
		return err
	}
	if err := r.checkKind(id, "Select"); err != nil {
		return err
	}
	ctx = r.withDeadline(ctx, id, true)
	r.replayReceived(id, futures)
	if err := r.replayError(id); err != nil {
		return err
	}
	chosen, err := r.recordedFailure(id, futures)
	if err == nil && chosen == nil {
		chosen, err = r.awaitFailure(ctx, id, futures)
	}
	if err != nil || chosen == nil {
		return err
	}
	for _, f := range futures {
		if _, cancelled := r.journal.cancels[f.id]; cancelled && f.kind == "Call" && !chosen.won(f) {
			r.noteCancelled(f.id)
		}
	}
	failed := futures[slices.IndexFunc(futures, chosen.won)]
	failed.seen = true
	return &PartialError{Step: failed.id, Err: failed.err, Sent: chosen.Sent}
}

// replayReceived resolves the futures whose child result or signal was journaled before step id ended. The replay then has the same
// resolved futures as the original execution. [Future.Cancel] skips resolved futures, so both executions cancel the same ones.
func (r *Run) replayReceived(id protocol.StepID, futures []*future) {
	for _, f := range futures {
		if r.journal.receipts[f.id] != nil && r.journal.positions[f.id] < r.journal.positions[id] {
			f.resolve(r.ctx)
		}
	}
	r.reach(r.journal.positions[id])
}

// recordedFailure returns the Selection that step id has journaled, or nil if there is none. It also returns nil if a
// task retry has since repeated the future that failed, because the wait then starts again.
func (r *Run) recordedFailure(id protocol.StepID, futures []*future) (*Selection, error) {
	recorded := r.journal.steps[id]
	if recorded.Select == nil || r.journal.retried[recorded.Select.Winner] >= recorded.position {
		return nil, nil
	}
	chosen, err := r.recordedSelection(id, futures)
	if chosen == nil {
		return nil, err
	}
	failed := futures[slices.IndexFunc(futures, chosen.won)]
	if r.resolveReady(r.ctx, []*future{failed}) == nil {
		return nil, r.endedError()
	}
	return chosen, r.endedError()
}

// awaitFailure waits until a future fails or ctx ends, and journals that. It returns nil if all have succeeded.
func (r *Run) awaitFailure(ctx context.Context, id protocol.StepID, futures []*future) (*Selection, error) {
	for open := slices.Clone(futures); len(open) > 0; {
		if _, err := r.waitFor(ctx, true, open...); err != nil {
			return nil, err
		}
		failed := r.resolveReady(ctx, open)
		if err := r.endedError(); err != nil {
			return nil, err
		}
		before := len(open)
		open = slices.DeleteFunc(open, func(f *future) bool { return f.done })
		if timedOut := ctx.Err() != nil && len(open) == before; timedOut || failed != nil {
			return r.endRace(ctx, id, futures, slices.Index(futures, failed), true)
		}
	}
	return nil, nil
}

// resolveReady resolves the futures that are ready, oldest first. It stops at one that has failed, and returns it.
func (r *Run) resolveReady(ctx context.Context, futures []*future) *future {
	since := map[*future]time.Time{}
	var ready []*future
	for _, f := range futures {
		if at, ok := f.poll(ctx, &waitSet{}); ok {
			ready, since[f] = append(ready, f), at
		}
	}
	slices.SortStableFunc(ready, func(a, b *future) int { return since[a].Compare(since[b]) })
	for _, f := range ready {
		// Two futures may wait for the same signal name. The second is no longer ready after the first.
		if _, ok := f.poll(ctx, &waitSet{}); !ok {
			continue
		}
		f.resolve(ctx)
		if f.err != nil {
			return f
		}
	}
	return nil
}
