package control

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// FindTasks returns up to p.Limit matching tasks, newest first.
func (s *Service) FindTasks(ctx context.Context, f store.TaskFilter, p store.Page) ([]store.TaskView, error) {
	if err := checkLabels(f.Labels); err != nil {
		return nil, err
	}
	return s.store.FindTasks(ctx, f, p)
}

// Tasks returns a page of tasks, newest first.
func (s *Service) Tasks(ctx context.Context, f store.TaskFilter, p store.Page) (Page[store.TaskView], error) {
	if err := checkLabels(f.Labels); err != nil {
		return Page[store.TaskView]{}, err
	}
	if callerOf(ctx).submitter {
		return s.ownTasks(ctx, f, p)
	}
	if IsLimited(ctx) {
		return s.scopedTasks(ctx, f, p)
	}
	return scanPage(p, TaskCursor, func(p store.Page) ([]store.TaskView, store.Cursor, error) { return s.store.ScanTasks(ctx, f, p) })
}

// CreateTasks creates tasks that have been validated and encrypted. If one is outside the caller's
// scope, it creates none.
func (s *Service) CreateTasks(ctx context.Context, by store.Actor, tasks []store.NewTask) ([]store.CreatedTask, error) {
	for i := range tasks {
		if err := AdmitNewTask(ctx, &tasks[i]); err != nil {
			return nil, err
		}
		if err := checkReservedID("task_id", tasks[i].TaskID); err != nil {
			return nil, err
		}
	}
	created, err := s.createUnderRules(unlimited(ctx), by, tasks)
	for _, task := range created {
		s.logTask(ctx, task, by)
	}
	for i, warning := range s.WorkerWarnings(ctx, tasks[:len(created)]...) {
		if created[i].Err == nil && !created[i].Existed {
			created[i].Warning = warning
		}
	}
	return created, err
}

// GetTask returns a task.
func (s *Service) GetTask(ctx context.Context, id protocol.TaskID) (store.TaskView, error) {
	ctx, err := s.admitTask(ctx, id)
	if err != nil {
		return store.TaskView{}, err
	}
	return s.store.GetTask(ctx, id)
}

// RetryTask starts a new run of a finished task. Repeating effects requires a reason.
func (s *Service) RetryTask(ctx context.Context, r store.RetryTask) (protocol.RunID, error) {
	ctx, err := s.admitTask(ctx, r.TaskID)
	if err != nil {
		return protocol.RunID{}, err
	}
	if err := CheckReason(r.Actor); err != nil && r.RepeatEffects {
		return protocol.RunID{}, err
	}
	if err := checkSteps(r); err != nil {
		return protocol.RunID{}, err
	}
	id, err := s.store.RetryTask(ctx, r)
	return id, s.logInput(ctx, err, "retry", r.Actor, taskAttr(r.TaskID), runAttr(id), slog.Bool("fresh", r.Fresh), slog.Bool("repeat_effects", r.RepeatEffects))
}

// ChosenSteps converts the values of a flag or a form to store.RetryTask.Steps. It returns nil if values is nil. It
// skips empty strings, so a single "" gives an empty list, which chooses no step.
func ChosenSteps(values []string) *[]protocol.StepID {
	if values == nil {
		return nil
	}
	steps := []protocol.StepID{}
	for _, value := range values {
		if value != "" {
			steps = append(steps, protocol.StepID(value))
		}
	}
	return &steps
}

func checkSteps(r store.RetryTask) error {
	return require(r.Steps == nil || !slices.ContainsFunc(*r.Steps, func(id protocol.StepID) bool { return !isStorable(string(id)) }),
		"step", "must be text")
}

// PlanRetry says what RetryTask would do.
func (s *Service) PlanRetry(ctx context.Context, r store.RetryTask) (store.RetryPlan, error) {
	ctx, err := s.admitTask(ctx, r.TaskID)
	if err := cmp.Or(err, checkSteps(r)); err != nil {
		return store.RetryPlan{}, err
	}
	return s.store.PlanRetry(ctx, r)
}

// TaskEffects returns the effects of a task's family with their states. It has no documents to mask.
func (s *Service) TaskEffects(ctx context.Context, id protocol.TaskID) (store.TaskEffects, error) {
	ctx, err := s.admitTask(ctx, id)
	if err != nil {
		return store.TaskEffects{}, err
	}
	return s.store.TaskEffects(ctx, id)
}
