package dbquery

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// CallDetail is what a run's page shows of an operation besides its step. It is not masked.
type CallDetail struct {
	OperationID protocol.OperationID
	// Request is nil if it is too large.
	Request json.RawMessage
	// Raised is the evidence of the last attempt that has a traceback, or nil.
	Raised json.RawMessage
	// Hidden and Results are those of [Response].
	Hidden  json.RawMessage
	Results []json.RawMessage
}

// The stored size is checked first, so that a large request is not read at all.
const readCallDetailsSQL = `SELECT i.id,
    CASE WHEN pg_column_size(o.request_body) > 8 * $2::bigint THEN NULL WHEN octet_length(o.request_body::text) <= $2 THEN o.request_body END,
    e.raised, o.hidden, e.results
  FROM unnest($1::text[]) i(id) CROSS JOIN LATERAL (
    SELECT x.request_body, x.capabilities -> 'hidden' AS hidden FROM leasehold.all_operations x WHERE x.operation_id = i.id OFFSET 0) o
  CROSS JOIN LATERAL (
    SELECT (array_agg(j.evidence ORDER BY j.revision DESC, j.entry DESC) FILTER (WHERE j.evidence -> 'answer' ? 'traceback'))[1] AS raised,
      jsonb_agg(j.result) FILTER (WHERE o.hidden ? 'result' AND j.result IS NOT NULL) AS results
    FROM leasehold.all_operation_journal j WHERE j.operation_id = i.id AND j.trusted) e`

// ReadCallDetails returns an entry for each of the operations that exists. It omits requests over maxBytes.
func ReadCallDetails(ctx context.Context, pool *pgxpool.Pool, operations []protocol.OperationID, maxBytes int) ([]CallDetail, error) {
	ids := mapSlice(operations, func(id protocol.OperationID) string { return string(id) })
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("read call details", readCallDetailsSQL, ids, maxBytes)),
		func(row pgx.CollectableRow) (d CallDetail, err error) {
			err = row.Scan((*string)(&d.OperationID), (*[]byte)(&d.Request), (*[]byte)(&d.Raised), (*[]byte)(&d.Hidden), &d.Results)
			Decode(&d.Raised)
			for i := range d.Results {
				Decode(&d.Results[i])
			}
			return d, err
		})
}
