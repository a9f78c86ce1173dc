package store

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/store/internal/browse"
)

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

// BrowseRuns lists runs that are not in the archive. An unknown status lists none.
func (s *Store) BrowseRuns(ctx context.Context, q RunQuery) (RunPage, error) {
	limit := browseLimit(q.Limit)
	walk := limit + 1
	if q.Workflow != "" || q.Queue != "" || q.Tenant != "" {
		walk = runScanLimit
	}
	var since *int64
	if q.Since > 0 {
		since = new(q.Since.Milliseconds())
	}
	args, err := withLabelFilter(q.Labels, q.statuses(), q.After.at(), q.After.runID(), walk, q.Workflow, q.Queue, q.Tenant, limit+1, since)
	if err != nil {
		return RunPage{}, err
	}
	sql := browse.RunsSQL
	if strings.TrimSpace(q.Labels) != "" {
		sql = browse.LabelledRunsSQL
	}
	rows, err := query(ctx, s, retried("browse runs", sql, args...), scanBrowsedRun)
	if err != nil {
		return RunPage{}, err
	}
	var page RunPage
	for _, r := range rows {
		if r.found {
			page.Runs = append(page.Runs, r.view)
		}
	}
	switch {
	case len(page.Runs) > limit:
		page.Runs = page.Runs[:limit]
		last := page.Runs[limit-1]
		page.Next = Cursor{last.CreatedAt, last.RunID.String()}
	case !rows[0].edge.IsZero():
		page.Next, page.Partial = rows[0].edge, true
	}
	return page, nil
}

// browsedRun is a row of browse.RunsSQL. An empty page has one row, without a run.
type browsedRun struct {
	view  RunView
	found bool
	edge  Cursor // where the scan stopped; zero if it reached the end
}

func scanBrowsedRun(row pgx.CollectableRow) (r browsedRun, err error) {
	targets := runTargets(&r.view)
	if r.found = row.RawValues()[0] != nil; !r.found {
		clear(targets)
	}
	var (
		edgeAt *time.Time
		edgeID *uuid.UUID
	)
	if err = row.Scan(append(targets, &edgeAt, &edgeID)...); edgeAt != nil && edgeID != nil {
		r.edge = Cursor{*edgeAt, edgeID.String()}
	}
	return r, err
}
