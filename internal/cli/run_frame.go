package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// frame renders the run for a terminal.
func (w *runWatch) frame(c tint, now time.Time) []string {
	r := w.run
	lines := []string{
		fmt.Sprintf("%s %s  task %s  workflow %s", c.bold("run"), r.RunID, r.TaskID, r.Workflow),
		strings.Join(nonempty(
			c.status(string(r.Status)), textfmt.Escape(activityOf(r), ""), fmt.Sprintf("epoch %d", r.Epoch),
			fmt.Sprintf("attempt %d of %d", r.Attempts, r.MaxAttempts), w.took(now),
		), c.calm(" · ")),
		"",
	}
	head := len(lines)
	lines = slices.Concat(lines, w.stepLines(c), w.draftLines(c))
	body := len(lines) - head
	if len(w.recent) > 0 {
		lines = append(lines, "")
	}
	for _, h := range w.recent {
		lines = append(lines, c.calm(h.At.UTC().Format("15:04:05")+"  ")+fmt.Sprintf("%-10s %-20s %s", h.Kind, h.Subject, h.Detail))
	}
	switch {
	case r.Status == protocol.RunFailed:
		lines = append(lines, "", c.bad("failed: ")+string(r.Failure))
	case !r.Status.Terminal():
		for _, o := range w.review {
			lines = append(lines, "", c.warn("needs review: ")+"leasehold operation show "+string(o.OperationID))
		}
		lines = append(lines, "", c.calm("Ctrl-C stops watching; the run continues."))
	}
	// If a frame with an agent's text is too tall, drop the oldest lines of its body. Otherwise the screen
	// would cut off the end, which has the newest text.
	if excess := len(lines) - (w.height - 1); w.height > 0 && excess > 0 && (w.draft != "" || slices.ContainsFunc(w.steps.Steps, isInTranscript)) {
		lines = slices.Delete(lines, head, head+min(excess, body))
	}
	return lines
}

func (w *runWatch) took(now time.Time) string {
	if w.run.FinishedAt != nil {
		now = *w.run.FinishedAt
	}
	return max(0, now.Sub(w.run.CreatedAt)).Truncate(time.Second).String()
}

// A frame has at most this many steps, steps that have not started, and operations to review.
const frameSteps, frameUpcoming, frameReviews = 12, 2, 3

// readFrame reads the steps around the latest one that has started, and the operations to review.
func (w *runWatch) readFrame(ctx context.Context) error {
	for range 2 { // the first page may show that the window has moved
		after := w.window()
		page, err := w.st.RunSteps(ctx, w.id, store.StepQuery{After: after, Limit: frameSteps})
		if err != nil {
			return err
		}
		w.steps = page
		if w.window() == after {
			break
		}
	}
	var err error
	w.review = nil
	if w.steps.Counts[store.StepUnknown] > 0 {
		w.review, err = w.st.ListOperations(ctx, store.OperationFilter{RunID: w.id, NeedsPerson: true}, store.Page{Limit: frameReviews})
	}
	return err
}

// window returns the number of steps before the frame's first.
func (w *runWatch) window() int {
	return max(0, w.steps.Total()-max(0, w.steps.Counts[store.StepNotStarted]-frameUpcoming)-frameSteps)
}

func (w *runWatch) stepLines(c tint) (lines []string) {
	steps := w.steps.Steps
	if len(steps) == 0 {
		return nil
	}
	turns := slices.DeleteFunc(slices.Clone(steps), func(st store.StepView) bool { return !isInTranscript(st) })
	if len(turns) > 0 && w.run.Workflow == agent.Name {
		return transcriptLines(steps, c, w.width)
	}
	if w.run.Workflow == plan.Name { // other workflows do not know their steps in advance
		const width = 30
		done, all := w.steps.Counts[store.StepSucceeded], max(1, w.steps.Total()-w.steps.Counts[store.StepBuffered])
		bar := strings.Repeat("#", width*done/all) + strings.Repeat("-", width-width*done/all)
		lines = append(lines, fmt.Sprintf("[%s] %d of %d steps", bar, done, all), "")
	}
	if hidden := steps[0].Number - 1; hidden > 0 {
		lines = append(lines, c.calm(fmt.Sprintf("  … %d steps before these", hidden)))
	}
	for i, line := range waterfall(steps, c) {
		// An error message can contain NUL, which the screen takes for colorMark.
		lines = append(lines, line+prefixed("  ", textfmt.Escape(strings.Join(stepNotes(steps[i]), "; "), "")))
	}
	if len(turns) > 0 {
		lines = slices.Concat(lines, []string{""}, transcriptLines(turns, c, w.width))
	}
	return lines
}

func nonempty(list ...string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return s == "" })
}
