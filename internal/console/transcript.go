package console

import (
	"encoding/json"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// transcript is the conversation in a page of an agent's steps.
type transcript struct {
	System, Prompt string
	Turns          []transcriptTurn
}

type transcriptTurn struct {
	*store.TurnView

	Tokens string
	Calls  []transcriptCall
}

type transcriptCall struct {
	store.TurnCallView

	// Step is zero if the call has no step on this page.
	Step store.StepView
}

// newTranscript returns nil if the page has no model call.
func newTranscript(run store.RunView, page stepTable) *transcript {
	steps := make(map[protocol.StepID]store.StepView, len(page.Rows))
	for _, row := range page.Rows {
		steps[row.StepID] = row.StepView
	}
	var input struct{ System, Prompt string }
	_ = json.Unmarshal(run.Input, &input) // a masked input has neither
	t := &transcript{System: input.System, Prompt: input.Prompt}
	for _, row := range page.Rows {
		if row.Turn == nil {
			continue
		}
		turn := transcriptTurn{TurnView: row.Turn, Tokens: control.TurnTokens(row.Turn)}
		for _, call := range row.Turn.Calls {
			c := transcriptCall{TurnCallView: call}
			if call.StepID != "" {
				c.Step = steps[call.StepID]
			}
			turn.Calls = append(turn.Calls, c)
		}
		t.Turns = append(t.Turns, turn)
	}
	if len(t.Turns) == 0 && (run.Workflow != "agent" || t.Prompt == "") {
		return nil
	}
	return t
}
