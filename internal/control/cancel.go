package control

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxCancelActions is the documented limit of store.CancelPlan.Actions.
const maxCancelActions = 1000

// PlanCancel says what CancelTask would do, or with keepEffects what CancelKeepingEffects would. It changes nothing.
func (s *Service) PlanCancel(ctx context.Context, task protocol.TaskID, keepEffects bool) (store.CancelPlan, error) {
	ctx, err := s.admitTask(ctx, task)
	if err != nil {
		return store.CancelPlan{}, err
	}
	plans, err := dbquery.PlanCancels[store.CancelPlan](ctx, s.store, []protocol.TaskID{task}, keepEffects, maxCancelActions)
	if err != nil || len(plans) == 0 {
		return store.CancelPlan{}, cmp.Or(err, fmt.Errorf("task %q: %w", task, protocol.ErrNotFound))
	}
	return plans[0], nil
}

// countUndos returns how many undos the cancellation of each run would start. The caller has applied the scope to runs.
func (s *Service) countUndos(ctx context.Context, runs []store.RunView) (map[protocol.RunID]int, error) {
	tasks := make([]protocol.TaskID, len(runs))
	for i, run := range runs {
		tasks[i] = run.TaskID
	}
	plans, err := dbquery.PlanCancels[store.CancelPlan](unlimited(ctx), s.store, tasks, false, 0)
	counts := make(map[protocol.RunID]int, len(plans))
	for _, plan := range plans {
		counts[plan.RunID] = plan.Undos
	}
	return counts, err
}

// CancelRun cancels a run and its prepared operations, and starts its undos.
func (s *Service) CancelRun(ctx context.Context, id protocol.RunID, by store.Actor) error {
	ctx, err := s.admitRun(ctx, id)
	if err != nil {
		return err
	}
	err = s.store.CancelRun(ctx, id, by)
	s.reportCancelled(ctx, id, err)
	return s.logInput(ctx, err, "cancellation", by, runAttr(id))
}

// CancelTask cancels a task's active run and returns its id.
func (s *Service) CancelTask(ctx context.Context, task protocol.TaskID, by store.Actor) (protocol.RunID, error) {
	ctx, err := s.admitCancel(ctx, task)
	if err != nil {
		return protocol.RunID{}, err
	}
	id, err := s.store.CancelTask(ctx, task, by)
	s.reportCancelled(ctx, id, err)
	return id, s.logInput(ctx, err, "cancellation", by, taskAttr(task), runAttr(id))
}

// CancelKeepingEffects is CancelTask, except that the undos are given up.
func (s *Service) CancelKeepingEffects(ctx context.Context, task protocol.TaskID, by store.Actor) (protocol.RunID, error) {
	ctx, err := s.admitTask(ctx, task)
	if err = cmp.Or(err, CheckReason(by)); err != nil {
		return protocol.RunID{}, err
	}
	id, err := s.store.CancelKeepingEffects(ctx, task, by)
	s.reportCancelled(ctx, id, err)
	// After a restore, an operator repeats the logged inputs. Repeated as a plain cancellation, this one would start the undos.
	return id, s.logInput(ctx, err, "cancellation-keeping-effects", by, taskAttr(task), runAttr(id))
}

func (s *Service) reportCancelled(ctx context.Context, id protocol.RunID, err error) {
	if err == nil && s.options.Cancelled != nil {
		s.options.Cancelled(ctx, id)
	}
}

// HasLiveAncestor reports whether the plan's task has a live ancestor that may fail because of it. CancelKeepingEffects refuses such a task.
func HasLiveAncestor(plan store.CancelPlan) bool {
	return slices.ContainsFunc(plan.Actions, func(a store.CancelAction) bool { return a.Action == "parent_may_fail" })
}

// DescribeCancelAction says what a cancellation does about the action's call or task.
func DescribeCancelAction(a store.CancelAction) string {
	switch a.Action {
	case "undo":
		if a.Status != protocol.OperationSucceeded {
			return "undo with " + a.UndoTool + ", if it takes effect"
		}
		return "undo with " + a.UndoTool
	case "keep":
		return "keep, and give up " + a.UndoTool
	case "may_be_sent":
		return "may still be sent"
	case "stop":
		return "stop, and keep its work"
	case "cancel_job":
		return "cancel at the service"
	case "parent_may_fail":
		return "may fail next, and undo its own effects"
	}
	return a.Action // from a newer server
}
