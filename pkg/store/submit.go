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

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Querier is an application's pgx.Tx, *pgx.Conn or *pgxpool.Pool.
type Querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// -- name: SubmitTask
const submitTaskSQL = `SELECT run_id, existed FROM leasehold.submit_task($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)`

// SubmitTask creates a task with one statement on the caller's connection, and does not retry.
// Applications use client.Submit, which also checks plans and documents the errors.
func SubmitTask(ctx context.Context, db Querier, t NewTask) (CreatedTask, error) {
	created := CreatedTask{TaskID: t.TaskID}
	input, err := t.check()
	if err == nil {
		err = db.QueryRow(ctx, submitTaskSQL, string(t.TaskID), t.Workflow, jsonText(input), t.Tenant, t.Queue, t.Priority, t.MaxAttempts,
			nullTime(t.Deadline.Truncate(time.Microsecond)), nullTime(t.AvailableAt), labelsJSON(t.Labels), t.TraceParent,
			t.ConcurrencyKey, t.ConcurrencyLimit,
		).Scan((*uuid.UUID)(&created.RunID), &created.Existed)
		err = submitError(db, err)
	}
	if err != nil {
		created.Err = fmt.Errorf("submit task %q: %w", t.TaskID, err)
	}
	return created, created.Err
}

func submitError(db Querier, err error) error {
	pg, refused := errors.AsType[*pgconn.PgError](err)
	_, inTransaction := db.(pgx.Tx)
	switch {
	case refused && pg.Code == "23505":
		return protocol.ErrTaskConflict
	case refused && pg.Code == "LH003":
		return &protocol.FieldError{Field: pg.ColumnName, Err: errors.New(strings.TrimPrefix(pg.Message, pg.ColumnName+": "))}
	case err != nil && !inTransaction && judge(err) == doubt:
		return fmt.Errorf("%w: %w", protocol.ErrOutcomeUnknown, err)
	}
	return name(err)
}

// -- name: OpenSubmissions
const openSubmissionsSQL = `SELECT name FROM leasehold.open_submissions() WHERE age >= $1::bigint * interval '1 ms' ORDER BY age DESC`

// OpenSubmissions names the application transactions that have submitted a task and have been
// open for at least age, oldest first.
func (s *Store) OpenSubmissions(ctx context.Context, age time.Duration) ([]string, error) {
	return selectRows(ctx, s, "list open submissions", openSubmissionsSQL, []any{age.Milliseconds()}, pgx.RowTo[string])
}
