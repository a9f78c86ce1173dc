package store

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// TaskFilter narrows a list of tasks; zero fields match everything.
type TaskFilter struct {
	// Labels, as "key=value,key=value", must all be on the task.
	Labels string
}

// ListTasks is [Store.FindTasks] without a filter.
func (s *Store) ListTasks(ctx context.Context, p Page) ([]TaskView, error) {
	return s.FindTasks(ctx, TaskFilter{}, p)
}

// FindTasks lists the matching tasks, newest first. It scans until the page is full.
func (s *Store) FindTasks(ctx context.Context, f TaskFilter, p Page) ([]TaskView, error) {
	return fillPage(ctx, f, p, s.ScanTasks)
}

// ScanTasks is [Store.FindTasks] at a bounded cost. If it reaches its scan limit before the page is
// full, stop is the position from which to continue.
func (s *Store) ScanTasks(ctx context.Context, f TaskFilter, p Page) (tasks []TaskView, stop Cursor, err error) {
	return s.ScanTasksOf(ctx, "", f, p)
}

// ScanTasksOf is [Store.ScanTasks] for the tasks that creator has caused, without children and undos. An empty creator
// selects all tasks.
func (s *Store) ScanTasksOf(ctx context.Context, creator string, f TaskFilter, p Page) (tasks []TaskView, stop Cursor, err error) {
	end, limit := p.bounds()
	labels, err := dbquery.LabelFilter(f.Labels)
	if err == nil && (labels != nil || creator != "") {
		stop, err = s.scanEdge(ctx, retried("list tasks", dbquery.TasksEdgeSQL, end.At, end.ID, scanLimit))
	}
	if err != nil {
		return nil, Cursor{}, err
	}
	tasks, err = query(ctx, s, retried("list tasks", dbquery.TasksSQL, end.At, end.ID, limit, stop.At, stop.ID, labels, creator).inOrder(), scanTask)
	if err != nil || len(tasks) == limit || stop.IsZero() {
		return tasks, Cursor{}, err
	}
	if labels == nil {
		return tasks, stop, nil
	}
	ids, rare, err := s.tasksWithRareLabels(ctx, labels)
	if !rare {
		return tasks, stop, err
	}
	tasks, err = query(ctx, s, retried("list tasks", dbquery.NamedTasksSQL, end.At, end.ID, limit, ids, creator).byKey(), scanTask)
	return tasks, Cursor{}, err
}

// GetTask reads one task. The error wraps ErrNotFound.
func (s *Store) GetTask(ctx context.Context, id protocol.TaskID) (TaskView, error) {
	list, err := query(ctx, s, retried("read task", dbquery.TaskSQL, string(id)), scanTask)
	return one(fmt.Sprintf("task %q", id), list, err)
}

func scanTask(row pgx.CollectableRow) (t TaskView, err error) {
	err = row.Scan((*string)(&t.TaskID), &t.Tenant, &t.Workflow, (*uuid.UUID)(&t.ActiveRunID),
		(*string)(&t.Status), &t.Runs, &t.CreatedAt, &t.UpdatedAt, &t.ArchivedAt, &t.Labels, &t.PurgedAt)
	return t, err
}
