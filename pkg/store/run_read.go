package store

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const readRunsSQL = `SELECT run_id, task_id, tenant_id, workflow, status, revision, attempts, input, checkpoint, read_at,
    created_at, allowed
  FROM leasehold.read_runs_v2($1, $2, $3)`

const readJournalsSQL = `SELECT for_run, run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at
  FROM leasehold.read_journals($1, $2, $3)`

const operationColumns = `operation_id, run_id, step_id, effect_version, tool_name, request_digest,
  status, remote_id, result, revision, resolved_by, coalesce(amended_version, 0)`

const readRunsOperationsSQL = `SELECT for_run, ` + operationColumns + `, created_at, updated_at, reason, NULL::timestamptz, detail
  FROM leasehold.read_runs_operations_v3($1, $2, $3)`

// ReadRun is [Store.ReadRuns] for one run. The error wraps ErrLeaseLost if the lease is no longer
// held.
func (s *Store) ReadRun(ctx context.Context, lease protocol.Lease) (RunState, error) {
	states, err := s.ReadRuns(ctx, []Acquired{{Lease: lease}})
	if err != nil {
		return RunState{}, err
	}
	st, ok := states[lease.RunID]
	if !ok {
		return RunState{}, fmt.Errorf("read %s: %w", lease, protocol.ErrLeaseLost)
	}
	return *st, nil
}

// ReadRuns reads the state that is needed to execute runs, without taking locks. It omits runs
// whose lease is no longer held.
//
// It makes at most one round trip. It reads neither the journal nor the operations of a run with [Acquired.Fresh],
// because such a run has only just started. If that run's input is small, its state came with the lease. ReadRuns then
// returns the state without a query, and without checking the lease.
//
// Separate queries read the parts of a RunState, so its Revision and its Journal may disagree. Use Journal to decide what
// has been done. The whole read fails if a run exceeds its Budget.
func (s *Store) ReadRuns(ctx context.Context, runs []Acquired) (map[protocol.RunID]*RunState, error) {
	ctx, stop := context.WithTimeout(ctx, callTimeout)
	defer stop()
	states := make(map[protocol.RunID]*RunState, len(runs))
	var all, begun []protocol.Lease
	budgets := map[protocol.RunID]*ResponseBudget{}
	for _, r := range runs {
		if r.state != nil {
			states[r.Lease.RunID] = r.state
			continue
		}
		all = append(all, r.Lease)
		if !r.Fresh {
			begun = append(begun, r.Lease)
			budgets[r.Lease.RunID] = r.Budget
		}
	}
	if len(all) == 0 {
		return states, nil
	}
	batch := readRunsBatch(states, all, begun, func(run protocol.RunID, op *Operation) error { return budgets[run].charge(op, stop) })
	if err := dbconn.With(ctx, s.pool, func(c *pgxpool.Conn) error { return c.SendBatch(ctx, batch).Close() }); err != nil {
		return nil, fmt.Errorf("read %d runs: %w", len(runs), err)
	}
	return states, nil
}

// readRunsBatch returns the queries that fill states. Only the runs in begun have a journal and
// operations to read. charge is called for each operation.
func readRunsBatch(
	states map[protocol.RunID]*RunState, all, begun []protocol.Lease, charge func(protocol.RunID, *Operation) error,
) *pgx.Batch {
	var batch pgx.Batch
	queue := func(sql string, leases []protocol.Lease, read func(pgx.Rows) error) {
		c := columnsOf(leases)
		batch.Queue(sql, c.runs, c.owners, c.epochs).Query(read)
	}
	queue(readRunsSQL, all, func(rows pgx.Rows) error {
		found, err := pgx.CollectRows(rows, scanState)
		for _, st := range found {
			states[st.RunID] = st
		}
		return err
	})
	if len(begun) > 0 {
		queue(readJournalsSQL, begun, func(rows pgx.Rows) error {
			return forEachRunRow(rows, states, scanEntry, func(st *RunState, e JournalEntry) error {
				st.Journal = append(st.Journal, e)
				return nil
			})
		})
		queue(readRunsOperationsSQL, begun, func(rows pgx.Rows) error {
			return forEachRunRow(rows, states, scanOperation, func(st *RunState, op Operation) error {
				err := charge(st.RunID, &op)
				st.Operations[op.ID] = op
				return err
			})
		})
	}
	return &batch
}

// forEachRunRow scans each row, and calls give with the value and the state of the run that the first column names. It
// skips rows whose run is not in states, because the first query did not find the run's lease held.
func forEachRunRow[T any](
	rows pgx.Rows, states map[protocol.RunID]*RunState, scan func(pgx.CollectableRow) (T, error), give func(*RunState, T) error,
) error {
	defer rows.Close()
	for rows.Next() {
		row := &runScopedRow{Rows: rows}
		value, err := scan(row)
		if err != nil {
			return err
		}
		if st, ok := states[row.run]; ok {
			if err := give(st, value); err != nil {
				return err
			}
		}
	}
	return rows.Err()
}

// runScopedRow scans its first column into run, and the others for the caller.
type runScopedRow struct {
	pgx.Rows

	run protocol.RunID
}

// Scan reads the columns after the first.
func (t *runScopedRow) Scan(dest ...any) error {
	return t.Rows.Scan(append([]any{(*uuid.UUID)(&t.run)}, dest...)...)
}

func scanState(row pgx.CollectableRow) (*RunState, error) {
	st := &RunState{Operations: make(map[protocol.OperationID]Operation)}
	var allowed *protocol.Mismatch
	err := row.Scan((*uuid.UUID)(&st.RunID), (*string)(&st.TaskID), &st.Tenant, &st.Workflow, (*string)(&st.Status),
		(*int64)(&st.Revision), &st.Attempt, (*[]byte)(&st.Input), (*[]byte)(&st.Checkpoint), &st.ReadAt,
		&st.CreatedAt, &allowed)
	st.Allowed = deref(allowed)
	return st, err
}

func scanEntry(row pgx.CollectableRow) (JournalEntry, error) {
	var (
		e           JournalEntry
		step, owner *string
		epoch       *int64
	)
	err := row.Scan((*uuid.UUID)(&e.RunID), (*int64)(&e.Revision), &e.Kind, &step, (*[]byte)(&e.Payload),
		&owner, &epoch, (*uuid.UUID)(&e.Call), &e.CreatedAt)
	e.StepID, e.Owner, e.Epoch = protocol.StepID(deref(step)), parseOwner(owner), protocol.Epoch(deref(epoch))
	return e, err
}

func scanOperation(row pgx.CollectableRow) (Operation, error) {
	// One struct of values is one allocation. Each pointer or uuid.UUID would add several.
	var v struct {
		Operation
		run                    pgtype.UUID
		remote, resolvedBy     pgtype.Text
		created, updated, sent pgtype.Timestamptz
		detail                 *struct {
			Repeats        protocol.OperationID `json:"repeats"`
			Request        protocol.Comparison  `json:"request"`
			ChangedBy      protocol.OperationID `json:"changed_by"`
			Waited         bool                 `json:"waited"`
			Result         json.RawMessage      `json:"result"`
			AmendedRequest json.RawMessage      `json:"amended_request"`
			ToolError      string               `json:"tool_error"`
			Settled        bool                 `json:"settled"`
		}
	}
	err := row.Scan((*string)(&v.ID), &v.run, (*string)(&v.StepID), (*int32)(&v.EffectVersion),
		&v.Tool, &v.Digest, (*string)(&v.Status), &v.remote, (*[]byte)(&v.Result), (*int64)(&v.Revision), &v.resolvedBy,
		(*int32)(&v.Amended), &v.created, &v.updated, &v.Reason, &v.sent, &v.detail)
	switch {
	case v.detail == nil:
	case v.Status != protocol.OperationCancelled:
		v.ToolError = v.detail.ToolError
		v.Settled = v.detail.Settled
	default:
		v.Repeats, v.Waited, v.Result, v.AmendedRequest = v.detail.Repeats, v.detail.Waited, v.detail.Result, v.detail.AmendedRequest
		v.Comparison, v.ChangedBy = v.detail.Request, v.detail.ChangedBy
	}
	v.RunID, v.RemoteID, v.ResolvedBy = v.run.Bytes, v.remote.String, v.resolvedBy.String
	v.CreatedAt, v.UpdatedAt, v.FirstSentAt = v.created.Time, v.updated.Time, v.sent.Time
	return v.Operation, err
}

const readTraceParentSQL = `SELECT traceparent FROM leasehold.read_traceparent($1, $2, $3) AS t(traceparent)`

// ReadTraceParent returns the traceparent that the run's task was created with. It returns "" if there is none, or if
// the lease is no longer held.
func (s *Store) ReadTraceParent(ctx context.Context, lease protocol.Lease) (string, error) {
	rows, err := query(ctx, s, retried("read traceparent", readTraceParentSQL, uuid.UUID(lease.RunID), lease.Owner.String(), int64(lease.Epoch)),
		pgx.RowTo[string])
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return rows[0], nil
}

const finishedOperationsSQL = `SELECT ` + operationColumns + `, created_at, updated_at, reason, first_send_at, detail
  FROM leasehold.finished_operations_v3($1, $2, $3, $4)`

// ReadOperations returns the final operations among ids that belong to runs with the given live leases. A worker makes one
// call for all of its runs that are waiting for operations and are not parked.
func (s *Store) ReadOperations(
	ctx context.Context, leases []protocol.Lease, ids []protocol.OperationID,
) ([]Operation, error) {
	return s.ReadOperationsWithin(ctx, leases, ids, nil)
}

const readCompensatedSQL = `SELECT ` + operationColumns + `, NULL::timestamptz, NULL::timestamptz, '', NULL::timestamptz, NULL::jsonb
  FROM leasehold.read_compensated($1, $2, $3)`

// ReadCompensated returns the operations that a compensation run must undo. It returns none if the lease is no longer
// held, or for any other kind of run.
//
// Status may differ from the stored status. It is cancelled if the effect is already undone or its undo was given up.
// It is unknown if the run must first wait for another undo.
func (s *Store) ReadCompensated(ctx context.Context, lease protocol.Lease) ([]Operation, error) {
	return query(ctx, s, retried("read compensated operations", readCompensatedSQL, uuid.UUID(lease.RunID), lease.Owner.String(), int64(lease.Epoch)),
		scanOperation)
}

const readWriterShapeSQL = `SELECT leasehold.read_writer_shape($1, $2, $3, $4)`

// ReadWriterShape returns the JSON field paths of the type from which a run's input was encoded. If child is not empty,
// it returns those of that child's result instead. It returns nil if they are not known. The error wraps ErrLeaseLost
// if the lease is no longer held.
func (s *Store) ReadWriterShape(ctx context.Context, lease protocol.Lease, child protocol.TaskID) ([]string, error) {
	rows, err := query(ctx, s, retried("read the writer's shape", readWriterShapeSQL,
		uuid.UUID(lease.RunID), lease.Owner.String(), int64(lease.Epoch), string(child)), pgx.RowTo[[]string])
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("read %s: %w", lease, protocol.ErrLeaseLost)
	}
	return rows[0], nil
}
