package dbquery

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

const callDocumentsSQL = `SELECT coalesce(
    (SELECT x.payload #> '{do,calls}' FROM leasehold.all_run_journal x WHERE x.run_id = q.run_id AND x.revision = q.revision),
    (SELECT x.request_body FROM leasehold.all_operations x WHERE x.operation_id = q.operation_id))
  FROM unnest($1::uuid[], $2::bigint[], $3::text[]) WITH ORDINALITY q(run_id, revision, operation_id, n)
  ORDER BY q.n`

// CallDocuments returns one document for each source: the tool calls in a model's reply, the request of an operation,
// or nil. The documents are unmasked and in their stored form, so use them only for comparison with each other.
func CallDocuments(ctx context.Context, pool *pgxpool.Pool, sources []StepSource) ([]json.RawMessage, error) {
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read calls and requests", callDocumentsSQL,
		mapSlice(sources, func(s StepSource) string { return s.RunID.String() }),
		mapSlice(sources, func(s StepSource) int64 { return int64(s.Revision) }),
		mapSlice(sources, func(s StepSource) string { return string(s.OperationID) }),
	)), func(row pgx.CollectableRow) (doc json.RawMessage, err error) {
		err = row.Scan((*[]byte)(&doc))
		return doc, err
	})
}
