package store

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store/internal/browse"
)

// RunQuery narrows a list of runs; zero fields match everything.
type RunQuery struct {
	// Status is one of them, or "live" for pending and running ones.
	Status   string
	Workflow string
	Queue    string
	Tenant   string
	// Since keeps those created within this long from now.
	Since time.Duration
	After Cursor
	Limit int // 0 means 50, at most 200
	// Labels, as "key=value,key=value", must all be on the task.
	Labels string
}

// RunPage is a page of runs, newest first, without their bodies.
type RunPage struct {
	Runs []RunView
	// Next is where the next page begins; zero: there is none.
	Next Cursor
	// Partial: the page ends because enough rows were looked at, not because enough
	// fitted.
	Partial bool
}

var (
	liveStatuses = []string{"pending", "running"}
	allStatuses  = []string{"pending", "running", "succeeded", "failed", "cancelled"}
)

// BrowseRuns lists runs that are not in the archive. An unknown status lists none.
func (s *Store) BrowseRuns(ctx context.Context, q RunQuery) (RunPage, error) {
	statuses := allStatuses
	switch q.Status {
	case "":
	case "live":
		statuses = liveStatuses
	default:
		statuses = []string{q.Status}
	}
	limit := q.Limit
	if limit <= 0 || limit > 200 {
		limit = 50
	}
	walk := limit + 1
	if q.Workflow != "" || q.Queue != "" || q.Tenant != "" {
		walk = scanned
	}
	after := uuid.Max
	if id, err := uuid.Parse(q.After.ID); err == nil {
		after = id
	}
	var since *int64
	if q.Since > 0 {
		ms := q.Since.Milliseconds()
		since = &ms
	}
	args, err := withLabelFilter(q.Labels, statuses, q.After.at(), after, walk, q.Workflow, q.Queue, q.Tenant, limit+1, since)
	if err != nil {
		return RunPage{}, err
	}
	sql := browse.RunsSQL
	if strings.TrimSpace(q.Labels) != "" {
		sql = browse.LabelledRunsSQL
	}
	var edge Cursor
	list, err := query(ctx, s, retried("browse runs", sql, args...), func(row pgx.CollectableRow) (*RunView, error) {
		var r RunView
		return scanBrowsed(row, &r, &edge)
	})
	if err != nil {
		return RunPage{}, err
	}
	var page RunPage
	for _, r := range list {
		if r != nil {
			page.Runs = append(page.Runs, *r)
		}
	}
	switch {
	case len(page.Runs) > limit:
		page.Runs = page.Runs[:limit]
		last := page.Runs[limit-1]
		page.Next = Cursor{last.CreatedAt, last.RunID.String()}
	case !edge.IsZero():
		page.Next, page.Partial = edge, true
	}
	return page, nil
}

// scanBrowsed reads one row; nil if it holds nothing but the edge.
func scanBrowsed(row pgx.CollectableRow, r *RunView, edge *Cursor) (*RunView, error) {
	var (
		id, edgeID                                            *uuid.UUID
		task, tenant, workflow, queue, status, owner, why     *string
		priority, attempts, most                              *int
		revision, epoch                                       *int64
		created, updated, edgeAt, deadline, expires, finished *time.Time
	)
	if err := row.Scan(&id, &task, &tenant, &workflow, &queue, &priority, &status, &revision, &attempts, &most, &deadline,
		&owner, &epoch, &expires, &why, &created, &updated, &finished, &r.Blocked, &edgeAt, &edgeID); err != nil {
		return nil, err
	}
	if edgeAt != nil && edgeID != nil {
		*edge = Cursor{*edgeAt, edgeID.String()}
	}
	if id == nil {
		return nil, nil //nolint:nilnil // no run is no fault
	}
	*r = RunView{
		RunID: protocol.RunID(*id), TaskID: protocol.TaskID(deref(task)), Tenant: deref(tenant), Workflow: deref(workflow),
		Queue: deref(queue), Priority: deref(priority), Status: protocol.RunStatus(deref(status)),
		Revision: protocol.Revision(deref(revision)), Attempts: deref(attempts), MaxAttempts: deref(most), Deadline: deadline,
		Owner: deref(owner), Epoch: protocol.Epoch(deref(epoch)), Why: deref(why), CreatedAt: deref(created),
		UpdatedAt: deref(updated), FinishedAt: finished, Blocked: r.Blocked,
	}
	if r.Owner != "" {
		r.ExpiresAt = expires
	}
	return r, nil
}

// RunEvent is an entry of the journal of one of a run's operations.
type RunEvent struct {
	OperationID protocol.OperationID `json:"operation_id"`
	OperationEvent
}

// -- name: RunEvents
const runEventsSQL = `SELECT o.operation_id, e.revision, e.kind, coalesce(e.from_status, ''), coalesce(e.to_status, ''),
    coalesce(e.owner, ''), e.claim_revision, coalesce(e.basis, ''), e.trusted, coalesce(e.remote_id, ''), e.result, e.evidence,
    e.created_at
  FROM (
    SELECT x.operation_id FROM leasehold.tool_operations x WHERE x.run_id = $1
    UNION ALL SELECT x.operation_id FROM leasehold.archived_operations x WHERE x.run_id = $1) o
  CROSS JOIN LATERAL (
    SELECT ` + operationJournalRow + ` FROM leasehold.operation_journal x WHERE x.operation_id = o.operation_id
    UNION ALL SELECT ` + operationJournalRow + ` FROM leasehold.archived_operation_journal x WHERE x.operation_id = o.operation_id OFFSET 0) e
  ORDER BY e.created_at, e.revision, e.entry LIMIT $2`

// RunEvents reads what happened to the operations of a run,
// oldest first.
func (s *Store) RunEvents(ctx context.Context, id protocol.RunID, limit int) ([]RunEvent, error) {
	return query(ctx, s, retried("read the journals of a run's operations", runEventsSQL, uuid.UUID(id), limit),
		func(row pgx.CollectableRow) (RunEvent, error) {
			var e RunEvent
			err := row.Scan((*string)(&e.OperationID), (*int64)(&e.Revision), &e.Kind, &e.From, &e.To, &e.Owner, &e.ClaimRevision,
				&e.Basis, &e.Trusted, &e.RemoteID, (*[]byte)(&e.Result), (*[]byte)(&e.Evidence), &e.CreatedAt)
			decode(&e.Result, &e.Evidence)
			return e, err
		})
}
