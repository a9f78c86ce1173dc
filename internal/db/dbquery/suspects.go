package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

// -- name: SuspectQueue
const suspectQueueSQL = `SELECT leasehold.suspect_queue($1, $2)::text`

// MarkSuspects says that a queue's oldest calls may be bad requests, so that probes also take its newest. That changes
// only the order of claims, so a sender is correct without it.
//
// It marks one tenant's calls of a tool, or all of them if tenant is "". Call it after the pause is stored.
func MarkSuspects(ctx context.Context, db Database, tool, tenant string) error {
	_, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("mark suspect calls", suspectQueueSQL, tool, tenant), pgx.RowTo[string])
	return err
}
