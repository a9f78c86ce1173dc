package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The query skips calls that a resend would not have resolved anyway: those whose idempotency key had expired when the run
// ended, and those that already have a conclusive response.
const abandonedCallsSQL = `SELECT i.id FROM unnest($1::text[]) i(id)
  CROSS JOIN LATERAL (SELECT * FROM leasehold.tool_operations y WHERE y.operation_id = i.id OFFSET 0) x
  WHERE x.attention IS NOT NULL AND x.capabilities ->> 'class' = 'idempotency_key'
    AND coalesce(x.capabilities ->> 'on_cancel', 'person') = 'person'
    AND ` + basisIfUnknown + ` NOT IN ('rejected','key_conflict','succeeded')
    AND (SELECT r.finished_at FROM leasehold.agent_runs r WHERE r.run_id = x.run_id)
        < x.first_send_at + (x.capabilities ->> 'retention_ms')::bigint * interval '1 millisecond'`

// AbandonedCalls filters operations. It returns the ones that need manual review only because their run has ended. Had the run
// continued, a reconciler would have resent them with their idempotency key.
func AbandonedCalls(ctx context.Context, pool *pgxpool.Pool, operations []protocol.OperationID) ([]protocol.OperationID, error) {
	ids := mapSlice(operations, func(id protocol.OperationID) string { return string(id) })
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("find abandoned calls", abandonedCallsSQL, ids)), pgx.RowTo[protocol.OperationID])
}
