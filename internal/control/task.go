package control

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// ListTasks returns up to p.Limit tasks, newest first.
func (s *Service) ListTasks(ctx context.Context, p store.Page) ([]store.TaskView, error) {
	return s.store.ListTasks(ctx, p)
}

// Tasks returns a page of tasks, newest first.
func (s *Service) Tasks(ctx context.Context, p store.Page) (Page[store.TaskView], error) {
	return ReadPage(p, TaskCursor, func(p store.Page) ([]store.TaskView, error) { return s.ListTasks(ctx, p) })
}

// CreateTasks creates tasks that have been validated and encrypted.
func (s *Service) CreateTasks(ctx context.Context, by store.Actor, tasks []store.NewTask) ([]store.CreatedTask, error) {
	return s.store.CreateTasks(ctx, by, tasks)
}

// RetryTask starts a new run of a finished task. Repeating effects requires a reason.
func (s *Service) RetryTask(ctx context.Context, r store.RetryTask) (protocol.RunID, error) {
	if err := CheckReason(r.Actor); err != nil && r.RepeatEffects {
		return protocol.RunID{}, err
	}
	return s.store.RetryTask(ctx, r)
}
