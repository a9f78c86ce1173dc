package dbquery

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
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

// RunFilter narrows a count of runs; zero fields match everything.
type RunFilter struct {
	Workflow, Queue, Tenant, Labels string
	Since                           time.Duration
	NoChildren                      bool
	// Roots keeps the runs that [RootRuns] lists.
	Roots bool
}

// CountRuns counts by status the unarchived runs that match q. It reads the
// newest MaxCounted runs of each live status, and the newest 300 of each final one. A status without
// runs may be omitted. Nil tenants select all tenants.
func CountRuns(ctx context.Context, pool *pgxpool.Pool, q RunFilter, tenants []string) ([]StatusCount, error) {
	labels, err := LabelFilter(q.Labels)
	if err != nil {
		return nil, err
	}
	var since *int64
	if q.Since > 0 {
		since = new(q.Since.Milliseconds())
	}
	statuses := []string{"pending", "running", "succeeded", "failed", "cancelled"}
	limits := []int{MaxCounted, MaxCounted, maxFinishedCounted, maxFinishedCounted, maxFinishedCounted}
	return dbcall.Query(ctx, pool, inOrder(dbcall.Retried("count runs", countRunsSQL,
		statuses, limits, since, tenants, labels, q.Workflow, q.Queue, q.Tenant, q.NoChildren, q.Roots)), pgx.RowToStructByPos[StatusCount])
}

// CountOperations is [CountRuns] for operations. The tool and the run are optional filters.
// The counts of a run are exact, and include archived operations.
func CountOperations(ctx context.Context, pool *pgxpool.Pool, tool string, run protocol.RunID, tenants []string) ([]StatusCount, error) {
	c := dbcall.Retried("count operations", countOperationsSQL, tool, tenants, MaxCounted, maxFinishedCounted)
	if !run.IsZero() {
		c = dbcall.Retried("count operations", countRunOperationsSQL, tool, tenants, uuid.UUID(run))
	}
	return dbcall.Query(ctx, pool, inOrder(c), pgx.RowToStructByPos[StatusCount])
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

// WorkflowSummary is the result of [Workflows].
type WorkflowSummary struct {
	Workflows []WorkflowStats // by name
	// LivePartial reports that the counts of live runs are lower bounds.
	LivePartial bool
	// CutAt is zero unless the scan limit shortened the window. It is then the window's start.
	CutAt time.Time
}

// Workflows summarises the live runs, and the unarchived finished runs that were created
// within window. It reads at most MaxCounted runs of each live status, and 5,000 finished runs.
// Nil tenants select all tenants.
func Workflows(ctx context.Context, pool *pgxpool.Pool, window time.Duration, tenants []string) (WorkflowSummary, error) {
	var sum WorkflowSummary
	c := dbcall.Retried("summarise workflows", workflowsSQL, tenants, MaxCounted, ScanLimit, window.Milliseconds())
	rows, err := dbcall.Query(ctx, pool, inOrder(c), func(row pgx.CollectableRow) (w WorkflowStats, err error) {
		var median, p95 zeronull.Int8
		err = row.Scan(&w.Workflow, &w.Pending, &w.Running, &w.Succeeded, &w.Failed, &w.Cancelled,
			&median, &p95, &sum.LivePartial, (*zeronull.Timestamptz)(&sum.CutAt))
		w.Median, w.P95 = time.Duration(median)*time.Millisecond, time.Duration(p95)*time.Millisecond
		return w, err
	})
	sum.Workflows = slices.DeleteFunc(rows, func(w WorkflowStats) bool { return w == WorkflowStats{} })
	return sum, err
}
