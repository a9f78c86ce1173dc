package workflow

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Ahead lets a Python app start a local step's work before the Do that journals it. It makes the checks that Do makes
// before running a step's function. If a check fails, Ahead returns false, and the later Do reports any error.
func (h *hostedRun) Ahead(ctx context.Context, id protocol.StepID) (context.Context, context.CancelFunc, bool) {
	r := h.run
	if !h.wouldExecute(id) || r.backend.Ready(r.ctx) != nil || r.mayExecute() != nil {
		return nil, nil, false
	}
	end, bounded := r.withDeadline(ctx, id, false).Deadline()
	r.deadlines.endCall()
	var cancel context.CancelFunc
	if bounded {
		ctx, cancel = context.WithDeadline(ctx, end)
	} else {
		ctx, cancel = context.WithCancel(ctx)
	}
	inside := r.withProgress(ctx, id)
	r.setRunningStep(id)
	return inside, func() {
		r.setRunningStep("")
		inside.end()
		cancel()
	}, true
}

// wouldExecute reports whether a local step is new, and no skipped step could block the run before it.
func (h *hostedRun) wouldExecute(id protocol.StepID) bool {
	r := h.run
	recorded := r.journal.positions[id] > 0 || r.journal.steps[id].Do != nil
	if recorded || h.Reached(id) || r.state.DryRun || r.endedError() != nil || len(h.Skipped()) > 0 {
		return false
	}
	if r.localsReached {
		return true
	}
	_, skipped := r.skippedLocal(0, func(s step) bool { return s.Do != nil })
	return !skipped
}

func (h *hostedRun) RanAhead(took time.Duration) { h.run.ranAhead = max(took, 1) }
