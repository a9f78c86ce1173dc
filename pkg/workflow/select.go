package workflow

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Selection is the result of [Select].
type Selection struct {
	// Winner is the step id of the future that was ready first. Its Get does not wait.
	Winner protocol.StepID `json:"winner"`
	// Sent lists the losing calls that could not be cancelled. They have taken effect or still
	// may; Get waits for their outcome.
	Sent []protocol.StepID `json:"sent,omitempty"`
}

// Select waits for the first of several futures, and journals the winner. Losing calls are
// cancelled if they are unsent. Losing children keep running, and losing signals stay buffered.
//
// If the deadline of ctx passes first, all futures lose and Select returns an error.
func Select(ctx context.Context, run *Run, id protocol.StepID, futures ...Waitable) (Selection, error) {
	if err := run.enter(ctx); err != nil {
		return Selection{}, err
	}
	defer run.leave()
	if err := run.take(id, "Select"); err != nil {
		return Selection{}, err
	}
	ctx, recordDeadline, cancel := run.durableContext(ctx, id)
	defer cancel()
	if err := run.replayError(id); err != nil {
		return Selection{}, err
	}
	if len(futures) == 0 {
		return Selection{}, run.fail(id, Fail(fmt.Errorf("%w: step %q selects from no futures", protocol.ErrInvalid, id)))
	}
	list := bases(futures)
	chosen, err := run.recordedSelection(id, list)
	if err == nil && chosen == nil {
		chosen, err = run.choose(ctx, id, list, recordDeadline)
	}
	if err != nil {
		return Selection{}, err
	}
	// The winner's signal is received now, before another future can take it.
	winner := list[slices.IndexFunc(list, chosen.won)]
	if _, err := run.waitFor(run.ctx, []*future{winner}, false, func() {}); err != nil {
		return Selection{}, err
	}
	winner.resolve(run.ctx)
	return *chosen, run.over()
}

func (s *Selection) won(f *future) bool { return f.id == s.Winner }

// recordedSelection returns the journaled result of a Select, if there is one.
func (r *Run) recordedSelection(id protocol.StepID, futures []*future) (*Selection, error) {
	chosen := r.journal.steps[id].Select
	if chosen == nil || slices.ContainsFunc(futures, chosen.won) {
		return chosen, nil
	}
	return nil, r.block(protocol.Mismatch{
		Reason:   "the winner of a select is missing",
		Recorded: fmt.Sprintf("%q won %q", chosen.Winner, id), Requested: fmt.Sprintf("%q without %q", id, chosen.Winner),
	})
}

func (r *Run) choose(ctx context.Context, id protocol.StepID, futures []*future, recordDeadline func()) (*Selection, error) {
	first, err := r.waitFor(ctx, futures, true, recordDeadline)
	if err != nil {
		return nil, err
	}
	losers := &batch{Run: r}
	for i, f := range futures {
		if call, ok := f.source.(callSource); ok && i != first {
			losers.calls = append(losers.calls, call.calls...)
		}
	}
	if err := losers.cancelUnsent(ctx, id, first < 0); err != nil {
		return nil, err
	}
	if first < 0 {
		return nil, losers.timeoutError(ctx, id)
	}
	chosen := &Selection{Winner: futures[first].id, Sent: losers.sent()}
	return chosen, r.saveEvent(ctx, id, record{Select: chosen})
}
