package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// RunFilter narrows a list of runs; zero fields match everything.
type RunFilter struct {
	// Status is a run status, or "live" for pending and running runs.
	Status   protocol.RunStatus
	TaskID   protocol.TaskID
	Workflow string
	// Labels, as "key=value,key=value", must all be on the task.
	Labels string
	Queue  string
	Tenant string
	// Since keeps the runs that are at most this old.
	Since time.Duration
}

// RunQuery narrows a list of runs; zero fields match everything.
type RunQuery struct {
	// Status is a run status, or "live" for pending and running runs.
	Status   string
	Workflow string
	Queue    string
	Tenant   string
	// Since keeps the runs that are at most this old.
	Since time.Duration
	After Cursor
	Limit int // 0 means 50, at most 200
	// Labels, as "key=value,key=value", must all be on the task.
	Labels string
	// NoChildren leaves out the runs of child tasks.
	NoChildren bool
}

// RunPage is a page of runs, newest first, without their bodies.
type RunPage struct {
	Runs []RunView
	// Next is the start of the next page. It is zero on the last page.
	Next Cursor
	// Partial reports that the page ended at the scan limit, before it was full.
	Partial bool
}

func (q RunQuery) statuses() []string {
	switch q.Status {
	case "":
		return []string{"pending", "running", "succeeded", "failed", "cancelled"}
	case "live":
		return []string{"pending", "running"}
	}
	return []string{q.Status}
}

// sinceMS returns q.Since in milliseconds, or nil if it is not set.
func (q RunQuery) sinceMS() *int64 {
	if q.Since <= 0 {
		return nil
	}
	return new(q.Since.Milliseconds())
}

// BrowseRuns lists runs that are not in the archive. An unknown status lists none.
func (s *Store) BrowseRuns(ctx context.Context, q RunQuery) (RunPage, error) {
	return s.BrowseRunsOf(ctx, "", q)
}

// BrowseRunsOf is [Store.BrowseRuns] for the tasks that [Store.ScanTasksOf] selects.
func (s *Store) BrowseRunsOf(ctx context.Context, creator string, q RunQuery) (RunPage, error) {
	limit := browseLimit(q.Limit)
	runs, edge, err := s.newestRuns(ctx, dbquery.Summary, creator, q, q.After.runID(), limit+1)
	if len(runs) > limit {
		last := runs[limit-1]
		return RunPage{Runs: runs[:limit], Next: Cursor{last.CreatedAt, last.RunID.String()}}, nil
	}
	return RunPage{Runs: runs, Next: edge, Partial: !edge.IsZero()}, err
}

// ListRuns lists runs without their bodies. Unlike [Store.BrowseRuns], it scans until the page is
// full. It includes archived runs only if f.TaskID is set.
func (s *Store) ListRuns(ctx context.Context, f RunFilter, p Page) ([]RunView, error) {
	return fillPage(ctx, f, p, s.ScanRuns)
}

// ScanRuns is [Store.ListRuns] at a bounded cost. If it reaches its scan limit before the page is
// full, stop is the position from which to continue.
func (s *Store) ScanRuns(ctx context.Context, f RunFilter, p Page) (runs []RunView, stop Cursor, err error) {
	before, limit := p.bounds()
	last, _ := uuid.Parse(before.ID) // without an id, the nil UUID excludes all runs of that time
	q := RunQuery{Status: string(f.Status), Workflow: f.Workflow, Queue: f.Queue, Tenant: f.Tenant, Since: f.Since, Labels: f.Labels, After: before}
	if f.TaskID != "" {
		labels, err := dbquery.LabelFilter(f.Labels)
		if err != nil {
			return nil, Cursor{}, err
		}
		return s.readRuns(ctx, retried("list runs", dbquery.TaskRunsSQL,
			dbquery.Listed, string(f.TaskID), before.At, last, q.statuses(), q.Workflow, limit, labels, q.Queue, q.Tenant, q.sinceMS()))
	}
	return s.newestRuns(ctx, dbquery.Listed, "", q, last, limit)
}

// GetRun reads one run with its bodies. The error wraps ErrNotFound.
func (s *Store) GetRun(ctx context.Context, id protocol.RunID) (RunView, error) {
	runs, _, err := s.readRuns(ctx, retried("read run", dbquery.RunSQL, dbquery.Whole, uuid.UUID(id)))
	return one("run "+id.String(), runs, err)
}

// newestRuns reads up to limit runs that match q, newest first. It starts after the run whose creation time is
// q.After.At and whose id is last. If it reaches the scan limit before the page is full, the returned cursor is where
// it stopped.
func (s *Store) newestRuns(ctx context.Context, detail dbquery.Detail, creator string, q RunQuery, last uuid.UUID, limit int) ([]RunView, Cursor, error) {
	labels, err := dbquery.LabelFilter(q.Labels)
	if err != nil {
		return nil, Cursor{}, err
	}
	walk := limit
	if q.Workflow != "" || q.Queue != "" || q.Tenant != "" || labels != nil || q.NoChildren || creator != "" {
		walk = scanLimit
	}
	since := q.sinceMS()
	runs, stop, err := s.readRuns(ctx, retried("list runs", dbquery.RunsSQL,
		detail, q.statuses(), q.After.at(), last, walk, q.Workflow, q.Queue, q.Tenant, limit, since, labels, q.NoChildren, creator).inOrder())
	if err != nil || len(runs) == limit {
		return runs, Cursor{}, err
	}
	if labels == nil || stop.IsZero() {
		return runs, stop, nil
	}
	ids, rare, err := s.tasksWithRareLabels(ctx, labels)
	if !rare {
		return runs, stop, err
	}
	return s.readRuns(ctx, retried("list runs", dbquery.NamedTasksRunsSQL,
		detail, q.statuses(), q.After.at(), last, limit, q.Workflow, q.Queue, q.Tenant, limit, since, ids, q.NoChildren, creator).byKey())
}

// readRuns executes one of the run queries of package dbquery. edge is where its scan stopped, or
// zero if it reached the end.
func (s *Store) readRuns(ctx context.Context, c call) (runs []RunView, edge Cursor, err error) {
	rows, err := query(ctx, s, c, scanRun)
	runs = make([]RunView, 0, len(rows))
	for _, r := range rows {
		if r.EdgeAt != nil && r.EdgeID != nil {
			edge = Cursor{*r.EdgeAt, r.EdgeID.String()}
		}
		if !r.RunID.IsZero() {
			runs = append(runs, r.RunView)
		}
	}
	return runs, edge, err
}

// runRow is a row of one of the run queries of package dbquery.
type runRow struct {
	RunView

	// pgx would parse the JSON for a json.RawMessage. It only copies bytes.
	RawInput, RawResult, RawFailure, RawCheckpoint, RawLastError []byte

	EdgeAt *time.Time
	EdgeID *uuid.UUID
}

func scanRun(row pgx.CollectableRow) (r runRow, err error) {
	// The row of an empty page has only the edge, in its last two columns. RunView cannot hold the nulls before them.
	if values := row.RawValues(); values[0] == nil {
		err = row.Scan(append(make([]any, len(values)-2), &r.EdgeAt, &r.EdgeID)...)
		return r, err
	}
	r, err = pgx.RowToStructByNameLax[runRow](row)
	r.Input, r.Result, r.Failure, r.Checkpoint, r.LastError = r.RawInput, r.RawResult, r.RawFailure, r.RawCheckpoint, r.RawLastError
	decode(&r.Result, &r.Failure, &r.Checkpoint, &r.LastError)
	return r, err
}

// GetRuns reads runs without their documents, newest first. It skips ids that do not exist.
func (s *Store) GetRuns(ctx context.Context, ids []protocol.RunID) ([]RunView, error) {
	runs, _, err := s.readRuns(ctx, retried("read runs", dbquery.NamedRunsSQL, dbquery.Summary, mapSlice(ids, protocol.RunID.String)).byKey())
	return runs, err
}
