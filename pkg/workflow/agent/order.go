package agent

import (
	"context"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
)

// stage is a group of consecutive calls of a reply. They start together, once the calls of earlier stages have ended.
// It is a stored format.
type stage struct {
	Calls int `json:"calls"`
	// Writes says that a failure in this stage keeps the later ones from starting.
	Writes bool `json:"writes,omitempty"`
}

// stages returns one stage for a reply without a recorded order.
func (r adaptedReply) stages() []stage {
	if r.Stages == nil {
		return []stage{{Calls: len(r.Calls)}}
	}
	return r.Stages
}

var _ stepctx.OrderedReply = adaptedReply{}

// HasOrder implements stepctx.OrderedReply.
func (r adaptedReply) HasOrder() bool { return r.Stages != nil }

// isDuplicate reports whether a call of a reply was refused only because an earlier one is identical.
func (c Call) isDuplicate() bool { return c.Problem != "" && c.Arguments != nil }

// writes reports whether a call must be assumed to have a side effect. That is true for everything except questions and read-only
// tools, so it includes sub-agents and functions that the model has invented.
func writes(ctx context.Context, kind CallKind, target string) bool {
	return kind != CallQuestion && (kind != CallTool || !stepctx.IsReadOnly(ctx, target))
}

// planStages divides a reply's calls into stages. A call that may have a side effect gets a stage of its own, except that
// consecutive sub-agents share one. Consecutive calls without side effects also share one. It returns nil if all calls start together.
func (a *agent) planStages(ctx context.Context, calls []Call) (stages []stage) {
	if a.in.ParallelWrites {
		return nil
	}
	var previous Call
	for i, c := range calls {
		if i > 0 && c.isDuplicate() {
			stages[len(stages)-1].Calls++
			continue
		}
		isWrite := writes(ctx, c.Kind, c.Target)
		overlaps := i > 0 && (!isWrite && !stages[len(stages)-1].Writes || c.Kind == CallAgent && previous.Kind == CallAgent)
		if !overlaps {
			stages = append(stages, stage{Writes: isWrite})
		}
		stages[len(stages)-1].Calls++
		previous = c
	}
	if len(stages) < 2 {
		return nil
	}
	return stages
}
