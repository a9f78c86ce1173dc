package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const setGateSQL = `SELECT leasehold.set_gate($1, $2, $3)`

// SetGate sets the gate to open, no_dispatch or closed. It does not wait for running transactions. A server that
// differs from the one recorded in the gate still refuses writes, even if the state is open.
func (s *Store) SetGate(ctx context.Context, state string, by Actor) error {
	return s.exec(ctx, retried("set the gate", setGateSQL, state, by.Name, by.Reason))
}

const closeNewDatabaseSQL = `SELECT leasehold.close_new_database()`

// CloseNewDatabase closes the gate, unless the database has ever committed a heartbeat. It is for a process whose witness has the
// heartbeats of another database.
func (s *Store) CloseNewDatabase(ctx context.Context) error {
	return s.exec(ctx, retried("close the gate of a new database", closeNewDatabaseSQL))
}

const setDurabilitySQL = `SELECT leasehold.set_durability($1, $2, $3)`

// SetDurability sets the required durability level. Raising it fails with ErrGateClosed while the
// server differs from the one recorded in the gate.
func (s *Store) SetDurability(ctx context.Context, d Durability, by Actor) error {
	return s.exec(ctx, retried("set the durability", setDurabilitySQL, string(d), by.Name, by.Reason))
}

const closeGateSQL = `SELECT leasehold.close_gate($1, $2)::text`

const writersBeforeSQL = `SELECT leasehold.writers_before($1::xid8)`

const markDrainedSQL = `SELECT leasehold.mark_drained($1::xid8)`

// CloseGate closes the gate for a switchover. The returned function, look, counts the running transactions that may
// have seen the gate open. When none is left, look marks the gate as drained, unless the gate has been reopened. From
// then on only heartbeats are written.
func (s *Store) CloseGate(ctx context.Context, by Actor) (look func(context.Context) (left int64, drained bool, err error), err error) {
	xid, err := queryRow(ctx, s, retried("close the gate", closeGateSQL, by.Name, by.Reason), pgx.RowTo[string])
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (int64, bool, error) {
		left, err := queryRow(ctx, s, retried("count writers", writersBeforeSQL, xid), pgx.RowTo[int64])
		if err != nil || left > 0 {
			return max(left, 1), false, err
		}
		drained, err := queryRow(ctx, s, retried("mark gate as drained", markDrainedSQL, xid), pgx.RowTo[bool])
		return 0, drained, err
	}, nil
}

// Acknowledgement starts a new incarnation of the ledger on the connected server.
type Acknowledgement struct {
	// Seen is the gate's current incarnation. Next is the new one, which the witness must already
	// have recorded.
	Seen, Next protocol.Incarnation
	// Lost says that acknowledged commits may be missing. Operations that a tool might execute
	// twice are then held for an operator.
	Lost bool
	// Water is the witness's newest heartbeat, or zero.
	Water Beat
	By    Actor
	// NoDispatch leaves the gate at no_dispatch, so that nothing is sent until an operator opens it.
	NoDispatch bool
	// LookUp applies only with Lost. Before an unfinished task sends a call that writes, a reconciler then asks the service
	// whether the call was already made in the lost history.
	LookUp bool
	// DeferSuccess applies only with LookUp and NoDispatch. It keeps unfinished root tasks from succeeding until the
	// gate opens. An operator then has time to repeat the cancellations that were lost. A task is exempt if its
	// deadline is near, or if another task from before the failover waits for its concurrency key. Until the gate opens,
	// submitters' signals to unfinished tasks also wait, and so do the timeouts of waits for signals.
	DeferSuccess bool
}

// Acknowledged counts what an acknowledgement changed.
type Acknowledged struct {
	Incarnation protocol.Incarnation `json:"incarnation"`
	Doubts      int64                `json:"doubts"` // dispatching operations that became unknown
	Raised      int64                `json:"raised"` // leases whose epoch was raised
	Held        int64                `json:"held"`   // operations held for an operator
}

const acknowledgeSQL = `SELECT outcome, incarnation, doubts, raised, held
  FROM leasehold.acknowledge_failover($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)`

// AcknowledgeFailover opens the gate of a server that has replaced another. The caller must first fence the old server.
// The error wraps ErrConflict if another caller has acknowledged the failover first, or if there is nothing to
// acknowledge. It wraps ErrNotAllowed on a standby.
func (s *Store) AcknowledgeFailover(ctx context.Context, a Acknowledgement) (Acknowledged, error) {
	type row struct {
		Outcome              string
		Incarnation          *int64
		Doubts, Raised, Held int64
	}
	var lastHeartbeat time.Time
	if !a.Water.Lagging {
		lastHeartbeat = a.Water.At
	}
	rows, err := query(ctx, s, once("acknowledge the failover", acknowledgeSQL,
		int64(a.Seen), int64(a.Next), a.Lost, a.Water.Number, int64(a.Water.TopEpoch), a.NoDispatch, a.By.Name, a.By.Reason, a.LookUp, a.DeferSuccess,
		nullTime(lastHeartbeat),
	).within(bulkTimeout), pgx.RowToStructByPos[row])
	if err != nil {
		return Acknowledged{}, err
	}
	switch r := rows[0]; r.Outcome {
	case "ok":
		out := Acknowledged{protocol.Incarnation(deref(r.Incarnation)), r.Doubts, r.Raised, r.Held}
		s.incarnations.observe(out.Incarnation)
		return out, nil
	case "standby":
		return Acknowledged{}, fmt.Errorf("acknowledge the failover: %w: this server is a standby", protocol.ErrNotAllowed)
	case "not_needed":
		return Acknowledged{}, fmt.Errorf("acknowledge the failover: %w: the gate is open and the server has not changed", protocol.ErrConflict)
	default:
		return Acknowledged{}, fmt.Errorf("acknowledge the failover: %w: the gate is at incarnation %d",
			protocol.ErrConflict, deref(r.Incarnation))
	}
}

// FailoverView counts the work that a failover affects.
type FailoverView struct {
	Held    int64 `json:"held"`    // operations held since a failover
	Tasks   int64 `json:"tasks"`   // tasks whose new operations are held
	Orphans int64 `json:"orphans"` // operations that have evidence but no row
	Sending int64 `json:"sending"` // dispatching operations
	Unknown int64 `json:"unknown"` // unknown operations
}

// Each count in failoverViewSQL uses a partial index. The third counts the operations that have evidence but are
// missing from the ledger. A journal entry with evidence stores its operation's status in from_status. That column is
// therefore null if the operation was missing when the evidence arrived.
const failoverViewSQL = `SELECT
  (SELECT count(*) FROM leasehold.held_by_lost_history()),
  (SELECT count(*) FROM leasehold.failover_tasks),
  (SELECT count(*) FROM (SELECT DISTINCT j.operation_id FROM (
     SELECT x.operation_id FROM leasehold.operation_journal x WHERE x.entry > 0 AND x.from_status IS NULL OFFSET 0) j) e
   WHERE NOT EXISTS (SELECT FROM leasehold.all_operations o WHERE o.operation_id = e.operation_id OFFSET 0)),
  (SELECT count(*) FROM leasehold.tool_operations o WHERE o.status = 'dispatching'),
  (SELECT count(*) FROM leasehold.tool_operations o
   WHERE o.status = 'unknown' AND (o.next_attempt_at IS NOT NULL OR o.attention IS NOT NULL))`

// FailoverView reads the counts. The role must be able to read all tables.
func (s *Store) FailoverView(ctx context.Context) (FailoverView, error) {
	return queryRow(ctx, s, retried("count operations affected by failover", failoverViewSQL).within(bulkTimeout).byKey(),
		pgx.RowToStructByPos[FailoverView])
}

// LedgerEntry is the ledger's record of an operation, for comparison with the remote system.
type LedgerEntry struct {
	OperationID protocol.OperationID
	Tool        string
	Status      protocol.OperationStatus
	Held        bool // since a failover
	CreatedAt   time.Time
}

const ledgerEntriesSQL = `SELECT o.operation_id, o.tool_name, o.status,
    CASE WHEN o.status IN ('prepared','unknown') THEN 'failover' = ANY (leasehold.holds_of(o.operation_id)) ELSE false END, o.created_at
  FROM leasehold.tool_operations o WHERE o.operation_id = ANY ($1::text[])
  UNION ALL SELECT o.operation_id, o.tool_name, o.status, false, o.created_at
  FROM leasehold.archived_operations o WHERE o.operation_id = ANY ($1::text[])`

const heldEntriesSQL = `SELECT o.operation_id, o.tool_name, o.status, true, o.created_at
  FROM leasehold.held_by_lost_history() o WHERE o.tool_name = $1
  ORDER BY o.created_at, o.operation_id`

// LedgerEntries returns the entries of the operations among ids that exist. The role must be able
// to read all tables.
func (s *Store) LedgerEntries(ctx context.Context, ids []protocol.OperationID) ([]LedgerEntry, error) {
	return s.entries(ctx, ledgerEntriesSQL, textArray(ids))
}

// HeldSinceFailover returns the operations of a tool that are held since a failover.
func (s *Store) HeldSinceFailover(ctx context.Context, tool string) ([]LedgerEntry, error) {
	return s.entries(ctx, heldEntriesSQL, tool)
}

// Each branch matches a partial index, so final operations are not read.
const openToolsSQL = `
  SELECT o.tool_name FROM leasehold.tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL UNION
  SELECT o.tool_name FROM leasehold.tool_operations o WHERE o.status = 'prepared' AND o.hold IS NOT NULL UNION
  SELECT o.tool_name FROM leasehold.tool_operations o WHERE o.status = 'dispatching' UNION
  SELECT o.tool_name FROM leasehold.tool_operations o WHERE o.status = 'unknown' AND o.next_attempt_at IS NOT NULL UNION
  SELECT o.tool_name FROM leasehold.tool_operations o WHERE o.status = 'unknown' AND o.attention IS NOT NULL`

// OpenTools returns the tools that have open operations.
func (s *Store) OpenTools(ctx context.Context) ([]string, error) {
	return query(ctx, s, retried("read the ledger's tools", openToolsSQL), pgx.RowTo[string])
}

func (s *Store) entries(ctx context.Context, sql string, arg any) ([]LedgerEntry, error) {
	return query(ctx, s, retried("read the ledger", sql, arg), pgx.RowToStructByPos[LedgerEntry])
}
