package store

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store/internal/browse"
)

// maxFinishedCounted is how many rows of each final status a count reads. An open list repeats its
// counts every few seconds.
const maxFinishedCounted = 300

// StatusCount is the number of runs or operations in one status.
type StatusCount struct {
	Status string
	Count  int64
	// Partial reports that the count stopped at its scan limit, so it is a lower bound.
	Partial bool
}

// CountRuns counts by status the unarchived runs that match the other filters of q. It reads the
// newest MaxCounted runs of each live status, and the newest 300 of each final one. A status without
// runs may be omitted. Nil tenants select all tenants.
func (s *Store) CountRuns(ctx context.Context, q RunQuery, tenants []string) ([]StatusCount, error) {
	labels, err := labelFilter(q.Labels)
	if err != nil {
		return nil, err
	}
	var since *int64
	if q.Since > 0 {
		since = new(q.Since.Milliseconds())
	}
	statuses := []string{"pending", "running", "succeeded", "failed", "cancelled"}
	limits := []int{MaxCounted, MaxCounted, maxFinishedCounted, maxFinishedCounted, maxFinishedCounted}
	return query(ctx, s, retried("count runs", browse.CountRunsSQL,
		statuses, limits, since, tenants, labels, q.Workflow, q.Queue, q.Tenant).inOrder(), pgx.RowToStructByPos[StatusCount])
}

// CountOperations is [Store.CountRuns] for operations. The tool and the run are optional filters.
// The counts of a run are exact, and include archived operations.
func (s *Store) CountOperations(ctx context.Context, tool string, run protocol.RunID, tenants []string) ([]StatusCount, error) {
	c := retried("count operations", browse.CountOperationsSQL, tool, tenants, MaxCounted, maxFinishedCounted)
	if !run.IsZero() {
		c = retried("count operations", browse.CountRunOperationsSQL, tool, tenants, uuid.UUID(run))
	}
	return query(ctx, s, c.inOrder(), pgx.RowToStructByPos[StatusCount])
}

// WorkflowStats summarises the runs of one workflow.
type WorkflowStats struct {
	Workflow string
	// Pending and Running count live runs of any age.
	Pending, Running int64
	// Succeeded, Failed and Cancelled count the runs that were created in the window.
	Succeeded, Failed, Cancelled int64
	// Median and P95 are percentiles of the time from the creation to the end of a succeeded run.
	Median, P95 time.Duration
}

// WorkflowSummary is the result of [Store.BrowseWorkflows].
type WorkflowSummary struct {
	Workflows []WorkflowStats // by name
	// LivePartial reports that the counts of live runs are lower bounds.
	LivePartial bool
	// CutAt is zero unless the scan limit shortened the window. It is then the window's start.
	CutAt time.Time
}

// BrowseWorkflows summarises the live runs, and the unarchived finished runs that were created
// within window. It reads at most MaxCounted runs of each live status, and 5,000 finished runs.
// Nil tenants select all tenants.
func (s *Store) BrowseWorkflows(ctx context.Context, window time.Duration, tenants []string) (WorkflowSummary, error) {
	var sum WorkflowSummary
	c := retried("summarise workflows", browse.WorkflowsSQL, tenants, MaxCounted, scanLimit, window.Milliseconds())
	rows, err := query(ctx, s, c.inOrder(), func(row pgx.CollectableRow) (w WorkflowStats, err error) {
		err = row.Scan(&w.Workflow, &w.Pending, &w.Running, &w.Succeeded, &w.Failed, &w.Cancelled,
			(*milliseconds)(&w.Median), (*milliseconds)(&w.P95), &sum.LivePartial, (*zeronull.Timestamptz)(&sum.CutAt))
		return w, err
	})
	sum.Workflows = slices.DeleteFunc(rows, func(w WorkflowStats) bool { return w == WorkflowStats{} })
	return sum, err
}
