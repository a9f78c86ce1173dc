package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store/internal/browse"
)

// OperationFilter narrows a list of operations; zero fields match everything.
type OperationFilter struct {
	Status protocol.OperationStatus
	Tool   string
	RunID  protocol.RunID
	// NeedsPerson keeps only unknown operations that need an operator.
	NeedsPerson bool
	// NeedsApproval keeps only operations that wait for an operator's approval.
	NeedsApproval bool
	// Contradicted keeps only operations with an unacknowledged response that contradicts their
	// final state.
	Contradicted bool
	// Settled keeps only operations that an operator has marked as compensated.
	Settled bool
	// AssignedTo keeps only prepared and unknown operations with this assignee.
	AssignedTo string
	// Unassigned keeps only operations that need an operator and have no assignee.
	Unassigned bool
	// Awake excludes snoozed operations.
	Awake bool
}

// -- name: ListOperations
const listOperationsSQL = `SELECT ` + browse.OperationColumns + `,
       coalesce((SELECT j.basis FROM (
                SELECT ` + operationJournalRow + ` FROM leasehold.operation_journal x WHERE x.operation_id = o.operation_id
                UNION ALL SELECT ` + operationJournalRow + ` FROM leasehold.archived_operation_journal x
                WHERE $15 AND x.operation_id = o.operation_id) j
              WHERE j.trusted AND j.basis IS NOT NULL
              ORDER BY j.revision DESC, j.entry DESC LIMIT 1), ''),
    CASE WHEN o.status = 'unknown' AND (o.capabilities ->> 'second_person')::boolean THEN (
      SELECT p.evidence FROM (
        SELECT j.evidence FROM leasehold.operation_journal j
        WHERE j.operation_id = o.operation_id AND j.revision = o.revision AND j.entry > 0 AND j.kind = 'propose'
        ORDER BY j.entry DESC LIMIT 1) p
      WHERE (p.evidence ->> 'until')::timestamptz > clock_timestamp()) END,
    a.archived_at, o.capabilities -> 'hidden', CASE WHEN $7 THEN o.request_body END, CASE WHEN $7 THEN o.result END
  FROM (SELECT ` + operationRow + ` FROM leasehold.tool_operations x
        UNION ALL SELECT ` + operationRow + ` FROM leasehold.archived_operations x WHERE $15) o
  JOIN (SELECT x.run_id, x.task_id FROM leasehold.agent_runs x
        UNION ALL SELECT x.run_id, x.task_id FROM leasehold.archived_runs x WHERE $15) r ON r.run_id = o.run_id
  LEFT JOIN leasehold.archived_tasks a ON a.task_id = r.task_id
  LEFT JOIN (SELECT ` + operationDeskRow + ` FROM leasehold.operation_desk x
             UNION ALL SELECT ` + operationDeskRow + ` FROM leasehold.archived_operation_desk x WHERE $15) k ON k.operation_id = o.operation_id
  WHERE (o.created_at, o.operation_id) < ($1, $16)
    AND ($3 = '' OR o.status = $3) AND ($4 = '' OR o.tool_name = $4) AND ($5::uuid IS NULL OR o.run_id = $5)
    AND (NOT $6 OR (` + browse.NeedsDecision + `))
   AND (NOT $14 OR o.settled_at IS NOT NULL)
    AND ($8 = '' OR o.operation_id = $8)
    AND (NOT $9 OR (` + browse.NeedsApproval + `))
    AND (NOT $10 OR o.operation_id IN (
      SELECT c.operation_id FROM leasehold.operation_journal c
      WHERE c.kind = 'contradiction' AND NOT EXISTS (
        SELECT FROM leasehold.audit_log a WHERE a.operation_id = c.operation_id AND a.created_at > c.created_at)))
    AND ($11 = '' OR (k.assigned_to = $11 AND o.status IN ('prepared','unknown')))
    AND (NOT $12 OR (k.assigned_to IS NULL AND ((o.status = 'unknown' AND o.attention IS NOT NULL)
      OR (` + browse.NeedsApproval + `))))
    AND (NOT $13 OR o.status NOT IN ('prepared','unknown') OR k.snoozed_until IS NULL
      OR k.snoozed_until <= clock_timestamp())
  ORDER BY o.created_at DESC, o.operation_id DESC LIMIT $2`

// ListOperations lists operations without their bodies. It includes archived operations only if
// f.RunID or f.Contradicted is set.
func (s *Store) ListOperations(ctx context.Context, f OperationFilter, p Page) ([]OperationView, error) {
	before, limit := p.bounds()
	return s.operations(ctx, "list operations", before, limit, f, false, "")
}

// GetOperation reads one operation with its bodies. The error wraps
// ErrNotFound.
func (s *Store) GetOperation(ctx context.Context, id protocol.OperationID) (OperationView, error) {
	before, _ := Page{}.bounds()
	list, err := s.operations(ctx, "read operation", before, min(1, len(id)), OperationFilter{}, true, id) // an empty id matches none
	return one("operation "+string(id), list, err)
}

func (s *Store) operations(
	ctx context.Context, verb string, before Cursor, limit int, f OperationFilter, bodies bool,
	id protocol.OperationID,
) ([]OperationView, error) {
	var run *uuid.UUID
	if !f.RunID.IsZero() {
		u := uuid.UUID(f.RunID)
		run = &u
	}
	return query(ctx, s, retried(verb, listOperationsSQL,
		before.At, limit, string(f.Status), f.Tool, run, f.NeedsPerson, bodies, string(id), f.NeedsApproval, f.Contradicted,
		f.AssignedTo, f.Unassigned, f.Awake, f.Settled, id != "" || run != nil || f.Contradicted, before.ID,
	), func(row pgx.CollectableRow) (OperationView, error) {
		var o OperationView
		err := row.Scan(append(operationTargets(&o),
			&o.Proposal, &o.ArchivedAt, (*[]byte)(&o.Hidden), (*[]byte)(&o.Request), (*[]byte)(&o.Result))...)
		decode(&o.Result)
		return o, err
	})
}

// operationTargets returns the scan targets of browse.OperationColumns, followed by LastBasis.
func operationTargets(o *OperationView) []any {
	return []any{
		(*string)(&o.OperationID), (*uuid.UUID)(&o.RunID), (*string)(&o.TaskID), (*string)(&o.StepID),
		&o.EffectVersion, &o.Tool, &o.Class, (*string)(&o.Status), (*int64)(&o.Revision), &o.Attempts, &o.Hold,
		&o.Attention, &o.ResolvedBy, &o.RemoteID, &o.FirstSendAt, &o.UnknownSince, &o.NextAttemptAt, &o.Digest,
		&o.CreatedAt, &o.UpdatedAt, &o.ApprovedUntil, &o.Amended, &o.SettledAt, &o.AssignedTo, &o.SnoozedUntil,
		&o.Repeats, &o.Follows, &o.RepeatAllowed, &o.LastBasis,
	}
}

// eventColumns are the columns of an OperationEvent, from a journal row e.
const eventColumns = `e.revision, e.kind, coalesce(e.from_status, ''), coalesce(e.to_status, ''), coalesce(e.owner, ''),
       e.claim_revision, coalesce(e.basis, ''), e.trusted, coalesce(e.remote_id, ''), e.result, e.evidence, e.created_at`

// scan reads eventColumns, after the columns for before.
func (e *OperationEvent) scan(row pgx.CollectableRow, before ...any) error {
	err := row.Scan(append(before, (*int64)(&e.Revision), &e.Kind, &e.From, &e.To, &e.Owner, &e.ClaimRevision, &e.Basis,
		&e.Trusted, &e.RemoteID, (*[]byte)(&e.Result), (*[]byte)(&e.Evidence), &e.CreatedAt)...)
	decode(&e.Result, &e.Evidence)
	return err
}

// -- name: OperationEvents
const operationEventsSQL = `SELECT ` + eventColumns + `
  FROM (SELECT ` + operationJournalRow + ` FROM leasehold.operation_journal x WHERE x.operation_id = $1
        UNION ALL SELECT ` + operationJournalRow + ` FROM leasehold.archived_operation_journal x WHERE x.operation_id = $1) e
  ORDER BY revision, entry`

// OperationEvents reads an operation's transitions and evidence, oldest first.
func (s *Store) OperationEvents(ctx context.Context, id protocol.OperationID) ([]OperationEvent, error) {
	return query(ctx, s, retried("read operation journal", operationEventsSQL, string(id)),
		func(row pgx.CollectableRow) (e OperationEvent, err error) {
			err = e.scan(row)
			return e, err
		})
}

// RunEvent is an entry of the journal of one of a run's operations.
type RunEvent struct {
	OperationID protocol.OperationID `json:"operation_id"`
	OperationEvent
}

// -- name: RunEvents
const runEventsSQL = `SELECT o.operation_id, ` + eventColumns + `
  FROM (
    SELECT x.operation_id FROM leasehold.tool_operations x WHERE x.run_id = $1
    UNION ALL SELECT x.operation_id FROM leasehold.archived_operations x WHERE x.run_id = $1) o
  CROSS JOIN LATERAL (
    SELECT ` + operationJournalRow + ` FROM leasehold.operation_journal x WHERE x.operation_id = o.operation_id
    UNION ALL SELECT ` + operationJournalRow + ` FROM leasehold.archived_operation_journal x WHERE x.operation_id = o.operation_id OFFSET 0) e
  ORDER BY e.created_at, e.revision, e.entry LIMIT $2`

// RunEvents returns up to limit journal entries of a run's operations, oldest first.
func (s *Store) RunEvents(ctx context.Context, id protocol.RunID, limit int) ([]RunEvent, error) {
	return query(ctx, s, retried("read the journals of a run's operations", runEventsSQL, uuid.UUID(id), limit),
		func(row pgx.CollectableRow) (e RunEvent, err error) {
			err = e.scan(row, (*string)(&e.OperationID))
			return e, err
		})
}

// -- name: TasksWithHiddenFields
const tasksWithHiddenFieldsSQL = `SELECT leasehold.tasks_with_hidden_fields($1)`

// TasksWithHiddenFields returns the tasks among ids that have an operation with hidden fields,
// in their own runs or in those of a related task: a parent, child, sibling or compensated task.
func (s *Store) TasksWithHiddenFields(ctx context.Context, ids []protocol.TaskID) ([]protocol.TaskID, error) {
	return query(ctx, s, retried("find hidden fields", tasksWithHiddenFieldsSQL, mapSlice(ids, func(id protocol.TaskID) string { return string(id) })),
		pgx.RowTo[protocol.TaskID])
}

// ToolPause describes a tool whose operations are not claimed before Until.
type ToolPause struct {
	Tool   string
	Until  time.Time
	Reason string
}

// -- name: ToolPauses
const toolPausesSQL = `SELECT tool_name, paused_until, reason FROM leasehold.tool_state
  WHERE paused_until > clock_timestamp() ORDER BY tool_name`

// ToolPauses lists the tools that are paused now, by the database's clock.
func (s *Store) ToolPauses(ctx context.Context) ([]ToolPause, error) {
	return query(ctx, s, retried("list paused tools", toolPausesSQL), pgx.RowToStructByPos[ToolPause])
}
