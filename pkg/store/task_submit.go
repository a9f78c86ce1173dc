package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Querier is an application's pgx.Tx, *pgx.Conn or *pgxpool.Pool.
type Querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

const submitTaskSQL = `SELECT run_id, existed FROM leasehold.submit_task($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)`

// SubmitTask creates a task with one statement on the caller's connection, and does not retry.
// Applications use client.Submit, which also checks plans and documents the errors.
func SubmitTask(ctx context.Context, db Querier, t NewTask) (CreatedTask, error) {
	created := CreatedTask{TaskID: t.TaskID}
	input, err := t.check()
	if err == nil {
		err = db.QueryRow(ctx, submitTaskSQL, submitArgs(t, input)...).Scan((*uuid.UUID)(&created.RunID), &created.Existed)
		err = submitError(db, err)
	}
	if err != nil {
		created.Err = fmt.Errorf("submit task %q: %w", t.TaskID, err)
	}
	return created, created.Err
}

func submitArgs(t NewTask, input []byte) []any {
	return []any{
		string(t.TaskID), t.Workflow, jsonText(input), t.Tenant, t.Queue, t.Priority, t.MaxAttempts,
		nullTime(t.Deadline.Truncate(time.Microsecond)), nullTime(t.AvailableAt), labelsJSON(t.Labels), t.TraceParent,
		t.ConcurrencyKey, t.ConcurrencyLimit,
	}
}

const signalTaskSQL = `SELECT run_id, duplicate FROM leasehold.signal_task($1, $2, $3, $4)`

// One statement is atomic on a pool too. The reference to t makes submit_task run first.
const submitAndSignalTaskSQL = `SELECT s.run_id, s.duplicate
  FROM leasehold.submit_task($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13) t,
       leasehold.signal_task(CASE WHEN t.run_id IS NOT NULL THEN $1 END, $14, $15, $16) s`

// SignalTask sends a signal with one statement on the caller's connection, and does not retry.
// Applications use client.SendSignal, which also checks plans and documents the errors.
func SignalTask(ctx context.Context, db Querier, g Signal) (SentSignal, error) {
	var sent SentSignal
	sql, args, err := g.applicationCall()
	if err == nil {
		err = signalError(db, db.QueryRow(ctx, sql, args...).Scan((*uuid.UUID)(&sent.RunID), &sent.Duplicate))
	}
	if err != nil {
		return SentSignal{}, fmt.Errorf("signal task %q: %w", g.TaskID, err)
	}
	return sent, nil
}

// applicationCall checks the signal and returns the statement that sends it.
func (g *Signal) applicationCall() (sql string, args []any, err error) {
	data, err := g.check()
	switch {
	case err != nil:
		return "", nil, err
	case !g.RunID.IsZero():
		return "", nil, &protocol.FieldError{Field: "run_id", Err: errors.New("cannot be used in an application's transaction: address the task")}
	case g.Question != "":
		return "", nil, &protocol.FieldError{Field: "question", Err: errors.New("cannot be used in an application's transaction")}
	case g.Start == nil:
		if err := checkName(string(g.TaskID), maxName); err != nil {
			return "", nil, &protocol.FieldError{Field: "task_id", Err: err}
		}
		return signalTaskSQL, []any{string(g.TaskID), g.Name, string(data), g.Key}, nil
	}
	t := *g.Start
	input, err := t.check()
	if err != nil {
		return "", nil, startError(err)
	}
	return submitAndSignalTaskSQL, append(submitArgs(t, input), g.Name, string(data), g.Key), nil
}

// signalError maps the errors that signal_task raises. Each names a parameter as its column.
func signalError(db Querier, err error) error {
	if pg, refused := errors.AsType[*pgconn.PgError](err); refused {
		switch pg.Code + " " + pg.ColumnName {
		case "P0002 task_id":
			return protocol.ErrNotFound
		case "55000 task_id":
			return protocol.ErrTerminal
		case "23505 key":
			return fmt.Errorf("%w: %s", protocol.ErrConflict, pg.Message)
		case "54000 name":
			return fmt.Errorf("%w: %s", protocol.ErrNotAllowed, pg.Message)
		}
	}
	return submitError(db, err)
}

func submitError(db Querier, err error) error {
	err = dbconn.Redact(err) // db may be a pool
	pg, refused := errors.AsType[*pgconn.PgError](err)
	_, inTransaction := db.(pgx.Tx)
	switch {
	case refused && pg.Code == "23505":
		return protocol.ErrTaskConflict
	case refused && pg.Code == "LH003":
		return &protocol.FieldError{Field: pg.ColumnName, Err: errors.New(strings.TrimPrefix(pg.Message, pg.ColumnName+": "))}
	case err != nil && !inTransaction && dbcall.Classify(err) == dbcall.Unknown:
		return fmt.Errorf("%w: %w", protocol.ErrOutcomeUnknown, err)
	}
	return dbcall.ProtocolError(err)
}

const openSubmissionsSQL = `SELECT name FROM leasehold.open_submissions() WHERE age >= $1::bigint * interval '1 ms' ORDER BY age DESC`

// OpenSubmissions names the application transactions that have submitted or signalled a task and
// have been open for at least age, oldest first.
func (s *Store) OpenSubmissions(ctx context.Context, age time.Duration) ([]string, error) {
	return query(ctx, s, retried("list open submissions", openSubmissionsSQL, age.Milliseconds()), pgx.RowTo[string])
}
