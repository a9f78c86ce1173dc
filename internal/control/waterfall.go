package control

import (
	"cmp"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// Waterfall is the time axis of a list of steps.
type Waterfall struct {
	Start  time.Time
	Length time.Duration
}

// NewWaterfall returns the shortest axis that holds the steps' bars.
func NewWaterfall(steps []store.StepView) Waterfall {
	var start, end time.Time
	for _, st := range steps {
		if !hasBar(st) {
			continue
		}
		if start.IsZero() || st.StartedAt.Before(start) {
			start = st.StartedAt
		}
		end = later(end, st.StartedAt.Add(StepDuration(st)))
	}
	return Waterfall{start, max(end.Sub(start), time.Millisecond)}
}

// Bar places a step on an axis of the given number of cells. A bar fills at least one cell. The
// width is zero for a step without a bar.
func (w Waterfall) Bar(st store.StepView, cells int) (offset, width int) {
	if !hasBar(st) {
		return 0, 0
	}
	cell := func(d time.Duration) int { return int(float64(d)/float64(w.Length)*float64(cells) + 0.5) }
	since := st.StartedAt.Sub(w.Start)
	offset = min(cell(since), cells-1)
	return offset, max(cell(since+StepDuration(st))-offset, 1)
}

// hasBar excludes the steps of an earlier run. They may be days old, and would flatten the others.
func hasBar(st store.StepView) bool { return !st.StartedAt.IsZero() && st.FromRun == nil }

// StepDuration returns st.DurationMS as a duration.
func StepDuration(st store.StepView) time.Duration { return millis(st.DurationMS) }

// StepName returns the id of a step, or a placeholder if the row concerns the whole workflow.
func StepName(st store.StepView) string { return cmp.Or(string(st.StepID), "(workflow)") }
