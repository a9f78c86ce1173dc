package control

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// turnsBeforeCall is the number of turns that StepsBeforeCall returns.
const turnsBeforeCall = 3

// StepsBeforeCall returns the masked steps around an agent's call. Of the agent's turns, it keeps only the one that
// requested the call and the two before that. Of the user's messages, it keeps those that these turns answer. It
// returns no steps if no turn of the run requested the call.
func (s *Service) StepsBeforeCall(ctx context.Context, run store.RunView, call protocol.StepID) ([]store.StepView, error) {
	if run.Workflow == planWorkflow {
		return nil, nil
	}
	admitted, err := s.admitRun(ctx, run.RunID)
	if err != nil {
		return nil, ignoreAbsent(err)
	}
	records, err := dbquery.StepRecords[store.JournalEntry](admitted, s.store.Pool(), run.RunID)
	if err != nil {
		return nil, err
	}
	steps := buildSteps(run, records)
	before := slices.IndexFunc(steps, func(st *step) bool { return st.StepID == call })
	if before < 0 || !slices.ContainsFunc(steps[:before], func(st *step) bool { return st.isTurn }) {
		return nil, nil
	}
	// A turn has at most 100 calls, so half a page on each side of the call holds all of them.
	page, err := s.RunSteps(ctx, run.RunID, store.StepQuery{After: max(before-DefaultStepPage/2, 0), Limit: DefaultStepPage + 1})
	if err != nil {
		return nil, err
	}
	requester := slices.IndexFunc(page.Steps, func(st store.StepView) bool {
		return st.Turn != nil && slices.ContainsFunc(st.Turn.Calls, func(c store.TurnCallView) bool { return c.StepID == call })
	})
	if requester < 0 {
		return nil, nil
	}
	last := page.Steps[requester].Turn.Number
	first := last - turnsBeforeCall + 1
	// The message that led to the first of these turns may be older.
	firstMessage := first
	for _, st := range page.Steps {
		if st.Message != nil && st.Message.Turn <= first {
			firstMessage = st.Message.Turn
		}
	}
	return slices.DeleteFunc(page.Steps, func(st store.StepView) bool {
		if st.Message != nil {
			return st.Message.Turn > last || st.Message.Turn < firstMessage
		}
		return st.Turn != nil && (st.Turn.Number > last || st.Turn.Number < first)
	}), nil
}
