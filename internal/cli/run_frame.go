package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cli/go-gh/v2/pkg/text"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// frame is the run as a person sees it on a terminal.
func (w *runWatch) frame(c tint, now time.Time) []string {
	r := w.run
	lines := []string{
		fmt.Sprintf("%s %s  task %s  workflow %s", c.bold("run"), r.RunID, r.TaskID, r.Workflow),
		strings.Join(nonempty(
			c.status(string(r.Status)), r.Why, fmt.Sprintf("epoch %d", r.Epoch),
			fmt.Sprintf("attempt %d of %d", r.Attempts, r.MaxAttempts), w.took(now),
		), c.calm(" · ")),
		"",
	}
	steps := w.steps()
	if bar := w.bar(steps); bar != "" {
		lines = append(lines, bar, "")
	}
	const most = 15
	if hidden := len(steps) - most; hidden > 0 {
		steps = steps[hidden:]
		lines = append(lines, c.calm(fmt.Sprintf("  … %d steps before these", hidden)))
	}
	for _, s := range steps {
		mark := map[string]string{"done": c.good("✓"), "planned": "·", "to come": c.calm("-")}[s.state]
		lines = append(lines, fmt.Sprintf("  %s %s %s", mark, text.PadRight(24, string(s.id)), strings.Join(s.operations(c), "  ")))
	}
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
		for _, o := range w.operations {
			if o.Attention != "" && o.Status == protocol.OperationUnknown {
				lines = append(lines, "", c.warn("needs review: ")+"leasehold operation show "+string(o.OperationID))
			}
		}
		lines = append(lines, "", c.calm("Ctrl-C stops watching; the run continues."))
	}
	return lines
}

func (w *runWatch) took(now time.Time) string {
	if w.run.FinishedAt != nil {
		now = *w.run.FinishedAt
	}
	return max(0, now.Sub(w.run.CreatedAt)).Truncate(time.Second).String()
}

// watchedStep is a step, and the operations that it asked for.
type watchedStep struct {
	id    protocol.StepID
	state string // done, planned or to come
	ops   []store.OperationView
}

func (s watchedStep) operations(c tint) (list []string) {
	for _, o := range s.ops {
		list = append(list, c.calm(o.Tool)+" "+c.status(string(o.Status))+" "+o.Attention)
	}
	return list
}

// steps are those that the journal has, in its order, and those of a plan that are to
// come.
func (w *runWatch) steps() []watchedStep {
	var list []watchedStep
	index := map[protocol.StepID]int{}
	at := func(id protocol.StepID) *watchedStep {
		i, ok := index[id]
		if !ok {
			i, index[id] = len(list), len(list)
			list = append(list, watchedStep{id: id, state: "to come"})
		}
		return &list[i]
	}
	for _, j := range w.journal {
		kind := store.WriteKind(j.Kind)
		if kind != store.WriteStep && kind != store.WritePlan {
			continue
		}
		if s := at(j.StepID); kind == store.WriteStep {
			s.state = "done"
		} else if s.state != "done" {
			s.state = "planned"
		}
	}
	for _, o := range slices.Backward(w.operations) { // they come newest first
		s := at(o.StepID)
		s.ops = append(s.ops, o)
		// The result of a step that only calls is its operation's.
		if o.Status == protocol.OperationSucceeded && s.state == "planned" {
			s.state = "done"
		}
	}
	for _, id := range w.planned() {
		at(id)
	}
	return list
}

// planned are the steps that the input of a plan names; nothing if the run is not
// one, or if its input is not shown.
func (w *runWatch) planned() (ids []protocol.StepID) {
	if w.run.Workflow != plan.Name {
		return nil
	}
	var input struct {
		Steps []struct {
			ID protocol.StepID `json:"id"`
		} `json:"steps"`
	}
	if json.Unmarshal(w.run.Input, &input) != nil {
		return nil
	}
	for _, s := range input.Steps {
		ids = append(ids, s.ID)
	}
	return ids
}

// bar is how far a plan has come; "" where the number of steps is not known.
func (w *runWatch) bar(steps []watchedStep) string {
	planned := w.planned()
	all := len(planned)
	if all == 0 {
		return ""
	}
	done := 0
	for _, s := range steps {
		if s.state == "done" && slices.Contains(planned, s.id) {
			done++
		}
	}
	const width = 30
	full := width * done / all
	return fmt.Sprintf("[%s%s] %d of %d steps", strings.Repeat("#", full), strings.Repeat("-", width-full), done, all)
}

func nonempty(list ...string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return s == "" })
}
