package sqltool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// effect runs the transaction up to COMMIT. Until then, any failure proves that there was no
// effect, even a lost connection.
func (a *adapter) effect(ctx context.Context, tx *transaction, req tools.Request) (o tools.Outcome, commit bool) {
	id := string(req.OperationID)
	first, err := a.record(ctx, tx, req)
	if err != nil {
		return a.outcome(tools.NotExecuted, "the record could not be written", err), false
	}
	if !first {
		return a.find(ctx, tx, req), false
	}

	result, err := a.execute(ctx, tx, req)
	if err == nil {
		_, err = tx.Exec(ctx, checkConstraintsSQL)
	}
	if tx.Conn().PgConn().TxStatus() == 'I' {
		// The connection was lost, or the statement ended the transaction despite inspect. A query
		// of the record will decide.
		return a.outcome(tools.Unknown, "the statement ended its own transaction", cmp.Or[error](err, errEnded)), false
	}
	if err != nil {
		return a.refused(err), false
	}
	tag, err := tx.Exec(ctx, storeResultSQL, id, a.idleTimeoutMS(), a.SynchronousCommit, string(result))
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(pg.Code, "22") {
		return a.refused(err), false // jsonb cannot hold the result, on any attempt
	}
	if err == nil && tag.RowsAffected() != 1 {
		err = fmt.Errorf("%d records of one operation", tag.RowsAffected())
	}
	if err != nil {
		return a.outcome(tools.NotExecuted, "the result could not be stored", err), false
	}
	return a.succeeded("committed", result), true
}

var (
	errNoRow = verdict.OwnError("the statement returned or affected no row")
	errEnded = verdict.OwnError("no transaction is open")
	errShape = verdict.OwnError("the statement must return nothing, or at most one row of one json or jsonb column")
)

// traced appends the traceparent to statement as a sqlcommenter comment, as OpenTelemetry does. It
// then appears in pg_stat_activity, the server log and auto_explain. The line break ends any
// trailing comment of the statement. A valid traceparent has no character that could close the
// comment.
func traced(statement, traceparent string) string {
	if protocol.ValidateTraceParent(traceparent) != nil {
		return statement
	}
	return statement + "\n/*traceparent='" + traceparent + "'*/"
}

// execute executes the statement and returns its result.
func (a *adapter) execute(ctx context.Context, tx pgx.Tx, req tools.Request) ([]byte, error) {
	// Describe the statement each time, because its result type may have changed.
	rows, err := tx.Query(ctx, traced(a.Statement, req.TraceParent), pgx.QueryExecModeDescribeExec, arguments(req))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	if !validResult(rows.FieldDescriptions()) {
		return nil, errShape
	}
	result, n := []byte(nil), 0
	for rows.Next() {
		n++
		if n > 1 {
			return nil, errShape
		}
		// Scan as bytes, because decoding a number could lose digits.
		if err := rows.Scan(&result); err != nil {
			return nil, err
		}
	}
	if err := rows.Err(); err != nil {
		return nil, err
	}
	if a.RequireRow != nil && *a.RequireRow && rows.CommandTag().RowsAffected() == 0 {
		return nil, errNoRow
	}
	if result == nil {
		result = fmt.Appendf(nil, `{"rows":%d}`, rows.CommandTag().RowsAffected())
	}
	return result, nil
}
