package control

import (
	"cmp"
	"context"
	"slices"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxScopedReads is how many pages of all tenants are read for one page of a limited caller.
const maxScopedReads = 10

// These ids sort after those of all rows.
const (
	lastRunID = "ffffffff-ffff-ffff-ffff-ffffffffffff"
	lastName  = "\U0010FFFF"
)

// scopedList pages through a list that is ordered by time and id, and keeps the caller's rows.
type scopedList[T any] struct {
	// read returns a page of all tenants.
	read func(store.Page) (Page[T], error)
	// keep removes the rows of other tenants.
	keep     func([]T) ([]T, error)
	position func(T) store.Cursor
	lastID   string
}

// page returns a page whose cursor never holds the id of another tenant's row.
func (l scopedList[T]) page(p store.Page) (Page[T], error) {
	var kept []T
	limit, start := cmp.Or(p.Limit, 50), p.After
	for reads := 1; ; reads++ {
		page, err := l.read(store.Page{Limit: maxBrowsed, Before: p.Before, After: p.After})
		if err == nil {
			page.Items, err = l.keep(page.Items)
		}
		if err != nil {
			return Page[T]{}, err
		}
		kept = append(kept, page.Items...)
		if len(kept) > limit {
			return Page[T]{Items: kept[:limit], Next: l.position(kept[limit-1])}, nil
		}
		p.After = page.Next
		if p.After.IsZero() {
			return Page[T]{Items: kept}, nil
		}
		if reads < maxScopedReads && !page.Partial {
			continue
		}
		// The scan stopped at a row that may be another tenant's. To avoid revealing that row's id, the next cursor
		// takes only the row's time. If the last returned row has the same time, use the returned row's position
		// instead, so that it is not listed twice.
		if n := len(kept); n > 0 && l.position(kept[n-1]).At.Equal(p.After.At) {
			return Page[T]{kept, l.position(kept[n-1]), true}, nil
		}
		if !p.After.At.Equal(start.At) { // otherwise the next page would make no progress
			return Page[T]{kept, store.Cursor{At: p.After.At, ID: l.lastID}, true}, nil
		}
	}
}

// fill reads until it has p.Limit rows or the list ends.
func (l scopedList[T]) fill(p store.Page) ([]T, error) {
	return fill(p, l.page)
}

func fill[T any](p store.Page, read func(store.Page) (Page[T], error)) ([]T, error) {
	var list []T
	for p.Limit = cmp.Or(p.Limit, 50); p.Limit > 0; {
		page, err := read(p)
		if err != nil {
			return nil, err
		}
		list = append(list, page.Items...)
		if page.Next.IsZero() {
			break
		}
		p.After, p.Limit = page.Next, p.Limit-len(page.Items)
	}
	return list, nil
}

// keepTenants returns a filter for rows that name their tenant.
func keepTenants[T any](tenants access.Names, tenant func(T) string) func([]T) ([]T, error) {
	return func(rows []T) ([]T, error) {
		return slices.DeleteFunc(rows, func(row T) bool { return !tenants.Allows(tenant(row)) }), nil
	}
}

// keepRuns removes the rows whose run belongs to another tenant. ctx must be unlimited.
func keepRuns[T any](ctx context.Context, s *Service, tenants access.Names, rows []T, run func(T) protocol.RunID) ([]T, error) {
	if tenants == "" || len(rows) == 0 {
		return rows, nil
	}
	ids := make([]protocol.RunID, len(rows))
	for i, row := range rows {
		ids[i] = run(row)
	}
	own, err := s.findOwn(ctx, tenants, nil, ids)
	return slices.DeleteFunc(rows, func(row T) bool { return !own.runs[run(row)] }), err
}

// ownWork holds the tasks and runs that belong to a caller's tenants.
type ownWork struct {
	tasks map[protocol.TaskID]dbquery.ScopeView
	runs  map[protocol.RunID]bool
}

func (s *Service) findOwn(ctx context.Context, tenants access.Names, tasks []protocol.TaskID, runs []protocol.RunID) (ownWork, error) {
	own := ownWork{map[protocol.TaskID]dbquery.ScopeView{}, map[protocol.RunID]bool{}}
	found, err := dbquery.ReadScopes(ctx, s.store.Pool(), tasks, runs)
	for _, v := range found {
		if tenants.Allows(v.Tenant) {
			own.tasks[v.TaskID], own.runs[v.RunID] = v, true
		}
	}
	return own, err
}

// scopedRuns is Runs for a caller who is limited to tenants.
func (s *Service) scopedRuns(ctx context.Context, q RunQuery) (Page[store.RunView], error) {
	open, tenants, err := admitFiltered(ctx)
	if err == nil && q.TaskID != "" {
		_, err = s.admitTask(ctx, q.TaskID)
	}
	if err != nil || q.Tenant != "" && !tenants.Allows(q.Tenant) {
		return Page[store.RunView]{}, ignoreAbsent(err)
	}
	if list := tenants.List(); len(list) == 1 && q.TaskID == "" && q.Before.IsZero() {
		q.Tenant = list[0] // the database skips rows at a lower cost
	}
	return scopedList[store.RunView]{
		read: func(p store.Page) (Page[store.RunView], error) {
			q.Limit, q.After = p.Limit, p.After
			return s.Runs(open, q)
		},
		keep: keepTenants(tenants, func(r store.RunView) string { return r.Tenant }), position: RunCursor, lastID: lastRunID,
	}.page(store.Page{Limit: q.Limit, After: q.After})
}

// scopedOperations is Operations for a caller who is limited to tenants. It always orders by time.
func (s *Service) scopedOperations(ctx context.Context, f store.OperationFilter, p store.Page) (Page[store.OperationView], error) {
	open, tenants, err := admitFiltered(ctx)
	if err == nil && !f.RunID.IsZero() {
		_, err = s.admitRun(ctx, f.RunID)
	}
	if err != nil {
		return Page[store.OperationView]{}, ignoreAbsent(err)
	}
	return scopedList[store.OperationView]{
		read:     func(p store.Page) (Page[store.OperationView], error) { return s.ScanOperations(open, f, p) },
		keep:     keepTenants(tenants, func(o store.OperationView) string { return tenantOf(o.OperationID) }),
		position: OperationCursor, lastID: lastName,
	}.page(p)
}

// scopedTasks is Tasks for a caller who is limited to tenants.
func (s *Service) scopedTasks(ctx context.Context, f store.TaskFilter, p store.Page) (Page[store.TaskView], error) {
	open, tenants, err := admitFiltered(ctx)
	if err != nil {
		return Page[store.TaskView]{}, err
	}
	return scopedList[store.TaskView]{
		read: func(p store.Page) (Page[store.TaskView], error) { return s.Tasks(open, f, p) },
		keep: keepTenants(tenants, func(t store.TaskView) string { return t.Tenant }), position: TaskCursor, lastID: lastName,
	}.page(p)
}

// scopedQuestions is ListQuestions for a caller who is limited to tenants.
func (s *Service) scopedQuestions(ctx context.Context, p store.Page) ([]store.OpenQuestion, error) {
	open, tenants, err := admitFiltered(ctx)
	if err != nil {
		return nil, err
	}
	return scopedList[store.OpenQuestion]{
		read: func(p store.Page) (Page[store.OpenQuestion], error) { return s.Questions(open, p) },
		keep: func(rows []store.OpenQuestion) ([]store.OpenQuestion, error) {
			return keepRuns(open, s, tenants, rows, func(q store.OpenQuestion) protocol.RunID { return q.RunID })
		},
		position: store.OpenQuestion.Cursor, lastID: lastRunID,
	}.fill(p)
}

// admitOperations is admitFiltered for a list of ids. It returns those of the caller's tenants.
func admitOperations(ctx context.Context, ids []protocol.OperationID) (context.Context, []protocol.OperationID, error) {
	ctx, tenants, err := admitFiltered(ctx)
	return ctx, slices.DeleteFunc(slices.Clone(ids), func(id protocol.OperationID) bool { return !tenants.Allows(tenantOf(id)) }), err
}
