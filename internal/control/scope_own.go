package control

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

func lacksRight(right, action string) error {
	return forbidden("a submitter needs %s=own in its entry of console.tokens to %s", right, action)
}

// owns reports whether the caller has submitted the task, directly or through a schedule. It is false for a compensation
// and for another task with a reserved id, such as a child, even if the caller is recorded as the creator. Otherwise a
// submitter could cancel an undo, or read a result that a child returns only to its parent.
func (c caller) owns(task dbquery.ScopeView) bool {
	return task.Creator == c.name && task.Workflow != compensation.Name &&
		(!hasReservedPrefix(task.TaskID) || c.SchedulesOwn && hasReservedForm(task.TaskID) && strings.HasPrefix(string(task.TaskID), "schedule/"))
}

// keepOwn returns a filter that keeps the rows of a submitter's own tasks within its limits.
func keepOwn[T any](ctx context.Context, s *Service, task func(T) protocol.TaskID) func([]T) ([]T, error) {
	return func(rows []T) ([]T, error) {
		if len(rows) == 0 {
			return nil, nil
		}
		ids := make([]protocol.TaskID, len(rows))
		for i, row := range rows {
			ids[i] = task(row)
		}
		found, err := dbquery.ReadScopes(unlimited(ctx), s.store.Pool(), ids, nil)
		if err != nil {
			return nil, err
		}
		own := map[protocol.TaskID]bool{}
		for _, v := range found {
			if !callerOf(ctx).owns(v) {
				continue
			}
			if own[v.TaskID], err = s.covers(ctx, v); err != nil {
				return nil, err
			}
		}
		return slices.DeleteFunc(rows, func(row T) bool { return !own[task(row)] }), nil
	}
}

// ownTasks is Tasks for a submitter.
func (s *Service) ownTasks(ctx context.Context, f store.TaskFilter, p store.Page) (Page[store.TaskView], error) {
	c := callerOf(ctx)
	if !c.ListOwn {
		return Page[store.TaskView]{}, lacksRight("list", "list its tasks")
	}
	return scopedList[store.TaskView]{
		read: func(next store.Page) (Page[store.TaskView], error) {
			next.Limit = cmp.Or(p.Limit, 50) + 1 // the database skips other creators' tasks, so one such page usually suffices
			return scanPage(next, TaskCursor, func(p store.Page) ([]store.TaskView, store.Cursor, error) {
				return s.store.ScanTasksOf(unlimited(ctx), c.name, f, p)
			})
		},
		keep: keepOwn(ctx, s, func(t store.TaskView) protocol.TaskID { return t.TaskID }), position: TaskCursor, lastID: lastName,
	}.page(p)
}

// ownRunsToCancel is BrowseRuns for a submitter's cancellation by filter. Its response lists tasks, so it needs both rights.
func (s *Service) ownRunsToCancel(ctx context.Context, q store.RunQuery) (store.RunPage, error) {
	c := callerOf(ctx)
	switch {
	case !c.CancelOwn:
		return store.RunPage{}, lacksRight("cancel", "cancel its tasks")
	case !c.ListOwn:
		return store.RunPage{}, lacksRight("list", "cancel its tasks by a filter")
	}
	if err := checkLabels(q.Labels); err != nil {
		return store.RunPage{}, err
	}
	page, err := scopedList[store.RunView]{
		read: func(p store.Page) (Page[store.RunView], error) {
			q.Limit, q.After = p.Limit, p.After
			page, err := s.store.BrowseRunsOf(unlimited(ctx), c.name, q)
			return Page[store.RunView]{page.Runs, page.Next, page.Partial}, err
		},
		keep: keepOwn(ctx, s, func(r store.RunView) protocol.TaskID { return r.TaskID }), position: RunCursor, lastID: lastRunID,
	}.page(store.Page{Limit: q.Limit, After: q.After})
	return store.RunPage{Runs: page.Items, Next: page.Next, Partial: page.Partial}, err
}
