package workflow

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Selection is the result of [Select].
type Selection struct {
	// Winner is the step id of the future that was ready first. Its Get does not wait.
	Winner StepID `json:"winner"`
	// Sent lists the losing futures that have taken effect or still may: calls that could not be cancelled, and
	// children. Call Get on such a future to wait for its outcome.
	Sent []StepID `json:"sent,omitempty"`
}

// Select waits for the first of several futures, and journals the winner. Losing calls are
// cancelled if they are unsent. Losing children keep running, and losing signals stay buffered.
//
// If the deadline of ctx passes first, all futures lose and Select returns an error. It wraps
// [ErrMayTakeEffect] if [Selection.Sent] would not be empty.
func Select(ctx context.Context, run *Run, id StepID, futures ...Waitable) (Selection, error) {
	return run.race(ctx, id, bases(futures), true)
}

// First is like [Select], but cancels nothing. Use it to handle results as they arrive: it returns
// the step id of the future that was ready first.
func First(ctx context.Context, run *Run, id StepID, futures ...Waitable) (StepID, error) {
	first, err := run.race(ctx, id, bases(futures), false)
	return first.Winner, err
}

func (r *Run) race(ctx context.Context, id protocol.StepID, futures []*future, cancelLosers bool) (Selection, error) {
	if err := r.enter(ctx); err != nil {
		return Selection{}, err
	}
	defer r.leave()
	if err := r.take(id, "Select"); err != nil {
		return Selection{}, err
	}
	ctx = r.withDeadline(ctx, id, true)
	if err := r.replayError(id); err != nil {
		return Selection{}, err
	}
	if len(futures) == 0 {
		return Selection{}, r.fail(id, stepctx.Limit("it selects from no futures", fmt.Errorf("%w: step %q selects from no futures", protocol.ErrInvalid, id)))
	}
	chosen, err := r.recordedSelection(id, futures)
	if err == nil && chosen == nil {
		chosen, err = r.choose(ctx, id, futures, cancelLosers)
	}
	if err != nil {
		return Selection{}, err
	}
	for _, f := range futures {
		if cancelLosers && f.kind == "Call" && !chosen.won(f) && !r.journal.escapedCancel(f.id) {
			r.sequels.mark(f.id)
		}
	}
	// The winner's signal is received now, before another future can take it.
	winner := futures[slices.IndexFunc(futures, chosen.won)]
	if _, err := r.waitFor(r.ctx, false, winner); err != nil {
		return Selection{}, err
	}
	winner.resolve(r.ctx)
	return *chosen, r.endedError()
}

func (s *Selection) won(f *future) bool { return f.id == s.Winner }

// recordedSelection returns the journaled result of a Select, if there is one.
func (r *Run) recordedSelection(id protocol.StepID, futures []*future) (*Selection, error) {
	chosen := r.journal.steps[id].Select
	if chosen == nil {
		return nil, nil
	}
	winner := slices.IndexFunc(futures, chosen.won)
	if winner < 0 {
		return nil, r.block(protocol.Mismatch{
			Reason:   "the winner of a select is missing",
			Recorded: fmt.Sprintf("%q won %q", chosen.Winner, id), Requested: fmt.Sprintf("%q without %q", id, chosen.Winner),
		})
	}
	// The run before a task retry may have journaled a signal as the winner, and then ended before receiving that signal. The
	// workflow never saw that selection. If the signal is not available to this run, ignore the selection and wait again.
	if signal, ok := futures[winner].source.(*signalSource); ok && r.journal.steps[id].position <= r.journal.inherited {
		if ready, err := signal.isReady(); !ready {
			return nil, err
		}
	}
	return chosen, nil
}

func (r *Run) choose(ctx context.Context, id protocol.StepID, futures []*future, cancelLosers bool) (*Selection, error) {
	first, err := r.waitFor(ctx, true, futures...)
	if err != nil {
		return nil, err
	}
	return r.endRace(ctx, id, futures, first, cancelLosers)
}

// endRace journals futures[first] as the winner, or a timeout if first is negative.
func (r *Run) endRace(ctx context.Context, id protocol.StepID, futures []*future, first int, cancelLosers bool) (*Selection, error) {
	calls := &batch{Run: r}
	for i, f := range futures {
		if call, ok := f.source.(*batch); ok && i != first && cancelLosers {
			calls.calls = append(calls.calls, call.calls...)
		}
	}
	if err := calls.cancelUnsent(ctx, id, first < 0); err != nil {
		return nil, err
	}
	chosen := &Selection{}
	for i, f := range futures {
		if i != first && r.journal.mayHaveEffect(f.id) {
			chosen.Sent = append(chosen.Sent, f.id)
		}
	}
	if first < 0 {
		return nil, calls.timeoutError(ctx, id, len(chosen.Sent) > 0)
	}
	chosen.Winner = futures[first].id
	return chosen, r.saveEvent(ctx, id, record{Select: chosen}, nil)
}
