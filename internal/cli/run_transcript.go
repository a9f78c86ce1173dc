package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// newSteps returns the steps that the journal entries have committed, if they may be model calls or messages.
func (w *runWatch) newSteps(ctx context.Context, run store.RunView, entries []store.JournalEntry) ([]store.StepView, error) {
	committed := map[protocol.StepID]bool{}
	for _, e := range entries {
		if mayBeInTranscript(run, e) {
			committed[e.StepID] = true
		}
	}
	if len(committed) == 0 {
		return nil, nil
	}
	steps, err := readSteps(ctx, w.st, w.id, store.StepQuery{After: w.lastStep})
	return slices.DeleteFunc(steps, func(st store.StepView) bool { return !committed[st.StepID] || st.Kind != "do" && !isInTranscript(st) }), err
}

// mayBeInTranscript reports whether a journal entry may be a model's reply or a user's message. It
// guesses from the kind and the step id, because listed entries lack the payload that would tell.
func mayBeInTranscript(run store.RunView, e store.JournalEntry) bool {
	if run.Workflow != agent.Name {
		return e.Kind == string(store.WriteStep)
	}
	return agent.ReplyTurn(e.StepID) > 0 || agent.MessageTurn(e.StepID) > 0 && e.Kind == string(store.WriteEvent)
}

func isInTranscript(st store.StepView) bool { return st.Turn != nil || st.Message != nil }

func ofTurn(st store.StepView) watchEvent {
	if m := st.Message; m != nil {
		return watchEvent{At: st.FinishedAt, Kind: "message", Subject: fmt.Sprint(m.Turn), Detail: strings.Join(nonempty(control.MessageNote(m), m.Text), "; "), Message: m}
	}
	parts := []string{control.TurnTokens(st.Turn), st.Turn.Note, st.Turn.Text}
	for _, call := range st.Turn.Calls {
		parts = append(parts, call.Name+" "+callDetail(call))
	}
	return watchEvent{At: st.FinishedAt, Kind: "turn", Subject: fmt.Sprint(st.Turn.Number), Detail: strings.Join(nonempty(parts...), "; "), Turn: st.Turn}
}

func callDetail(call store.TurnCallView) string {
	return strings.Join(nonempty(compactJSON(call.Arguments), prefixed("amended to: ", compactJSON(call.AmendedArguments)),
		prefixed("refused: ", call.Error)), " ")
}

// frameTextLines is how many lines of one reply a frame shows.
const frameTextLines = 6

// transcriptLines shows an agent's steps as turns, followed by what the run waits for.
func transcriptLines(steps []store.StepView, c tint, width int) (lines []string) {
	addText := func(content string) {
		text := indentedLines(content, width)
		if len(text) > frameTextLines {
			text = append(text[:frameTextLines], "  …")
		}
		lines = append(lines, text...)
	}
	for _, st := range steps {
		if st.Message != nil {
			lines = append(lines, c.bold("user")+prefixed("  ", c.calm(control.MessageNote(st.Message))))
			addText(st.Message.Text)
			continue
		}
		if st.Turn == nil {
			if notes := stepNotes(st); st.FinishedAt.IsZero() && len(notes) > 0 {
				lines = append(lines, "  "+c.warn(control.StepName(st)+": ")+textfmt.Escape(strings.Join(notes, "; "), ""))
			}
			continue
		}
		lines = append(lines, c.bold(fmt.Sprint("turn ", st.Turn.Number))+"  "+c.calm(textfmt.Escape(control.TurnTokens(st.Turn), "")))
		addText(st.Turn.Note + "\n" + st.Turn.Text)
		for _, call := range st.Turn.Calls {
			lines = append(lines, fmt.Sprintf("  → %s  %s  %s", textfmt.Escape(call.Name, ""), c.status(string(control.CallStatus(call))), textfmt.Escape(callDetail(call), "")))
		}
	}
	return lines
}
