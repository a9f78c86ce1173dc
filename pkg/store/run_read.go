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
  FROM leasehold.read_runs($1, $2, $3)`

const readJournalsSQL = `SELECT for_run, run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at
  FROM leasehold.read_journals($1, $2, $3)`

const operationColumns = `operation_id, run_id, step_id, effect_version, tool_name, request_digest,
  status, remote_id, result, revision, resolved_by, coalesce(amended_version, 0) AS amended_version`

const readRunsOperationsSQL = `SELECT for_run, ` + operationColumns + `, created_at, updated_at, reason, NULL::timestamptz AS first_send_at, detail
  FROM leasehold.read_runs_operations($1, $2, $3)`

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
		queue(readJournalsSQL, begun, func(rows pgx.Rows) error { return addJournals(rows, states) })
		queue(readRunsOperationsSQL, begun, func(rows pgx.Rows) error { return addOperations(rows, states, charge) })
	}
	return &batch
}

// addJournals adds each entry to the state of the run that the first column names. It skips rows whose run is not in
// states, because the first query did not find the run's lease held.
func addJournals(rows pgx.Rows, states map[protocol.RunID]*RunState) error {
	defer rows.Close()
	for rows.Next() {
		row := &runScopedRow{Rows: rows}
		e, err := scanEntry(row)
		if err != nil {
			return err
		}
		if st, ok := states[row.run]; ok {
			st.Journal = append(st.Journal, e)
		}
	}
	return rows.Err()
}

// addOperations is addJournals for operations. It calls charge for each operation before it reads the next.
func addOperations(rows pgx.Rows, states map[protocol.RunID]*RunState, charge func(protocol.RunID, *Operation) error) error {
	// With CollectRows, pgx matches columns to fields once. In a loop over rows it would do so for each row.
	_, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (none struct{}, err error) {
		v, err := pgx.RowToStructByName[struct {
			operationRow
			ForRun pgtype.UUID
		}](row)
		if st, ok := states[v.ForRun.Bytes]; ok && err == nil {
			op := v.operation()
			err = charge(st.RunID, &op)
			st.Operations[op.ID] = op
		}
		return none, err
	})
	return err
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

// operationRow is an operation as a worker reads it. Each pointer or uuid.UUID in it would cost several allocations for each row.
type operationRow struct {
	OperationID, StepID, ToolName, RequestDigest, Status, Reason string
	RunID                                                        pgtype.UUID
	EffectVersion, AmendedVersion                                int32
	Revision                                                     int64
	RemoteID, ResolvedBy                                         pgtype.Text
	CreatedAt, UpdatedAt, FirstSendAt                            pgtype.Timestamptz
	Result                                                       []byte

	Detail *struct {
		Repeats        protocol.OperationID `json:"repeats"`
		Request        protocol.Comparison  `json:"request"`
		ChangedBy      protocol.OperationID `json:"changed_by"`
		Waited         bool                 `json:"waited"`
		Result         json.RawMessage      `json:"result"`
		AmendedRequest json.RawMessage      `json:"amended_request"`
		ToolError      string               `json:"tool_error"`
		Settled        bool                 `json:"settled"`
		Undecided      bool                 `json:"undecided"`
	}
}

func (v *operationRow) operation() Operation {
	op := Operation{
		ID: protocol.OperationID(v.OperationID), RunID: v.RunID.Bytes, StepID: protocol.StepID(v.StepID),
		EffectVersion: protocol.EffectVersion(v.EffectVersion), Amended: protocol.EffectVersion(v.AmendedVersion),
		Tool: v.ToolName, Digest: v.RequestDigest, Status: protocol.OperationStatus(v.Status), Revision: protocol.Revision(v.Revision),
		RemoteID: v.RemoteID.String, Result: v.Result, ResolvedBy: v.ResolvedBy.String, Reason: v.Reason,
		CreatedAt: v.CreatedAt.Time, UpdatedAt: v.UpdatedAt.Time, FirstSentAt: v.FirstSendAt.Time,
	}
	switch d := v.Detail; {
	case d == nil:
	case op.Status != protocol.OperationCancelled:
		op.ToolError, op.Settled, op.Undecided = d.ToolError, d.Settled, d.Undecided
	default:
		op.Repeats, op.Waited, op.Result, op.AmendedRequest = d.Repeats, d.Waited, d.Result, d.AmendedRequest
		op.Comparison, op.ChangedBy = d.Request, d.ChangedBy
	}
	return op
}

func scanOperation(row pgx.CollectableRow) (Operation, error) {
	v, err := pgx.RowToStructByName[operationRow](row)
	return v.operation(), err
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
  FROM leasehold.finished_operations($1, $2, $3, $4)`

// ReadOperations returns the final operations among ids that belong to runs with the given live leases. A worker makes one
// call for all of its runs that are waiting for operations and are not parked.
func (s *Store) ReadOperations(
	ctx context.Context, leases []protocol.Lease, ids []protocol.OperationID,
) ([]Operation, error) {
	return s.ReadOperationsWithin(ctx, leases, ids, nil)
}

const readCompensatedSQL = `SELECT ` + operationColumns + `, NULL::timestamptz AS created_at, NULL::timestamptz AS updated_at,
    '' AS reason, NULL::timestamptz AS first_send_at, NULL::jsonb AS detail
  FROM leasehold.read_compensated($1, $2, $3, NULL)`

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
