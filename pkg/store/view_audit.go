package store

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// AuditQuery narrows the audit log; zero fields match everything.
type AuditQuery struct {
	Actor       string
	Action      string
	TaskID      protocol.TaskID
	RunID       protocol.RunID
	OperationID protocol.OperationID
	Before      int64 // the last id of the previous page; 0 for the first page
	Limit       int   // 0 means 50, at most 200
}

// AuditEntry records who did what through the control plane, and why.
type AuditEntry struct {
	ID          int64                `json:"audit_id"`
	Actor       string               `json:"actor"`
	Role        string               `json:"database_role"`
	Action      string               `json:"action"`
	TaskID      protocol.TaskID      `json:"task_id,omitempty"`
	RunID       *protocol.RunID      `json:"run_id,omitempty"`
	OperationID protocol.OperationID `json:"operation_id,omitempty"`
	Reason      string               `json:"reason,omitempty"`
	// Detail may contain an operator's decision, including a result. Display only the fields that
	// are known to be safe.
	Detail    json.RawMessage `json:"-"`
	CreatedAt time.Time       `json:"created_at"`
}

// AuditPage is a page of the audit log, newest first.
type AuditPage struct {
	Entries []AuditEntry
	Next    int64 // Before of the next page; 0 on the last page
	Partial bool  // the page ended at the scan limit
}

// auditScanLimit is the scan limit of one filtered page.
const auditScanLimit = 20_000

// BrowseAudit reads the audit log.
func (s *Store) BrowseAudit(ctx context.Context, q AuditQuery) (AuditPage, error) {
	q.Limit = browseLimit(q.Limit)
	if q.Before <= 0 {
		q.Before = 1<<63 - 1
	}
	run := nullRun(q.RunID)
	walk := q.Limit + 1
	if q.Actor != "" || q.Action != "" || q.TaskID != "" || run != nil || q.OperationID != "" {
		walk = auditScanLimit
	}
	list, err := query(ctx, s, retried("browse the audit log", dbquery.AuditSQL,
		q.Before, walk, q.Actor, q.Action, string(q.TaskID), run, string(q.OperationID), q.Limit+1,
	), func(row pgx.CollectableRow) (a AuditEntry, err error) {
		err = row.Scan(&a.ID, &a.Actor, &a.Role, &a.Action, (*string)(&a.TaskID), &a.RunID, (*string)(&a.OperationID), &a.Reason,
			(*[]byte)(&a.Detail), &a.CreatedAt)
		return a, err
	})
	if err != nil {
		return AuditPage{}, err
	}
	if len(list) > q.Limit {
		return AuditPage{Entries: list[:q.Limit], Next: list[q.Limit-1].ID}, nil
	}
	edge, err := query(ctx, s, retried("browse the audit log", dbquery.AuditEdgeSQL, q.Before, walk), pgx.RowTo[int64])
	if len(edge) == 0 {
		return AuditPage{Entries: list}, err
	}
	return AuditPage{Entries: list, Next: edge[0], Partial: true}, err
}
