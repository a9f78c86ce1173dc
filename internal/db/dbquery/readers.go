package dbquery

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ResultReader is a step that gets an operation's result. It is not masked.
type ResultReader struct {
	Step string
	// Own is false if the step is a repeat that waits to reuse the operation's result. Live is set while the step's run has not ended.
	Own, Live bool
	// Plan is the run's input if it runs the built-in plan workflow. For any other workflow, Undo is the request template of the
	// step's compensation. Both can refer to fields of the result.
	Plan, Undo json.RawMessage
	// Fields are the paths of a Go workflow's result type, such as "Items.*.Price".
	Fields []string
}

const resultReadersSQL = `SELECT * FROM leasehold.result_readers($1)`

// ResultReaders returns the readers of an operation, which need not be registered yet.
func ResultReaders(ctx context.Context, pool *pgxpool.Pool, id protocol.OperationID) ([]ResultReader, error) {
	return dbcall.Query(ctx, pool, dbcall.Retried("find the readers of a result", resultReadersSQL, string(id)), scanResultReader)
}

func scanResultReader(row pgx.CollectableRow) (r ResultReader, err error) {
	err = row.Scan(&r.Step, &r.Own, &r.Live, (*[]byte)(&r.Plan), (*[]byte)(&r.Undo), &r.Fields)
	Decode(&r.Plan, &r.Undo)
	return r, err
}
