package slips

import (
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// These methods judge a task whose id is the slip's name.

// ExpectFirstOutcome waits until the wrong code has blocked or ended its run.
func (s Slip) ExpectFirstOutcome(w *lab.World) {
	w.T.Helper()
	var run store.RunView
	w.Until(s.Name+" blocks or ends", func() bool {
		run = s.read(w)
		return run.Blocked != nil || run.Status.Terminal()
	})
	blocks := run.Blocked != nil && strings.Contains(run.Blocked.Reason, s.Blocks)
	if s.Blocks != "" && !blocks || s.Blocks == "" && run.Status != protocol.RunSucceeded {
		w.T.Errorf("%s is %s and blocked by %v, want %q: %s", s.Name, run.Status, run.Blocked, s.Blocks, run.Failure)
	}
}

// FirstEffects returns the effects at that time.
func (s Slip) FirstEffects() string {
	if s.Blocks == "" {
		return s.After
	}
	return s.Before
}

// ExpectSuccess waits until the corrected code has finished the run.
func (s Slip) ExpectSuccess(w *lab.World) {
	w.T.Helper()
	var run store.RunView
	w.Until(s.Name+" ends", func() bool {
		run = s.read(w)
		if s.Continued && run.Blocked != nil {
			// It fails if the mismatch has just changed, and is then repeated.
			_ = w.Operator.ContinueRun(w.Ctx, run.RunID, *run.Blocked, store.Actor{Name: "test", Reason: "the code is corrected"})
		}
		return run.Status.Terminal()
	})
	if run.Status != protocol.RunSucceeded {
		w.T.Errorf("%s is %s: %s", s.Name, run.Status, run.Failure)
	}
}

// read returns the task's run, or that of its child "a" if that is blocked.
func (s Slip) read(w *lab.World) store.RunView {
	run, err := w.Operator.GetRun(w.Ctx, w.ActiveRun(protocol.TaskID(s.Name)))
	if err != nil {
		w.T.Fatal(err)
	}
	if task, err := w.Operator.GetTask(w.Ctx, protocol.ChildTaskID(run.RunID, "a")); err == nil {
		if child, err := w.Operator.GetRun(w.Ctx, w.ActiveRun(task.TaskID)); err == nil && child.Blocked != nil {
			return child
		}
	}
	return run
}
