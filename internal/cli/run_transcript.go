package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/visible"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// newTurns returns the model calls that the journal entries have committed.
func (w *runWatch) newTurns(ctx context.Context, run store.RunView, entries []store.JournalEntry) ([]store.StepView, error) {
	committed := map[protocol.StepID]bool{}
	for _, e := range entries {
		if run.Workflow == agent.Name && agent.ReplyTurn(e.StepID) > 0 {
			committed[e.StepID] = true
		}
	}
	if len(committed) == 0 {
		return nil, nil
	}
	steps, err := readSteps(ctx, w.st, w.id, store.StepQuery{After: w.lastTurn})
	return slices.DeleteFunc(steps, func(st store.StepView) bool { return st.Turn == nil || !committed[st.StepID] }), err
}

func ofTurn(st store.StepView) watchEvent {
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
func transcriptLines(steps []store.StepView, c tint) (lines []string) {
	for _, st := range steps {
		if st.Turn == nil {
			if notes := stepNotes(st); st.FinishedAt.IsZero() && len(notes) > 0 {
				lines = append(lines, "  "+c.warn(control.StepName(st)+": ")+visible.Escape(strings.Join(notes, "; "), ""))
			}
			continue
		}
		lines = append(lines, c.bold(fmt.Sprint("turn ", st.Turn.Number))+"  "+c.calm(control.TurnTokens(st.Turn)))
		text := nonempty(append([]string{st.Turn.Note}, strings.Split(st.Turn.Text, "\n")...)...)
		if len(text) > frameTextLines {
			text = append(text[:frameTextLines], "…")
		}
		for _, line := range text {
			lines = append(lines, "  "+visible.Escape(line, ""))
		}
		for _, call := range st.Turn.Calls {
			lines = append(lines, fmt.Sprintf("  → %s  %s  %s", visible.Escape(call.Name, ""), c.status(string(call.Status)), visible.Escape(callDetail(call), "")))
		}
	}
	return lines
}
