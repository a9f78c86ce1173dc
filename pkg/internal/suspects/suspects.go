// Package suspects tells the database that a queue's oldest calls may be bad requests, so that probes also take its newest.
//
// That changes only the order of claims, so a sender is correct without it.
package suspects

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

// Database is a *store.Store, or a wrapper that embeds one.
type Database interface {
	Pool() *pgxpool.Pool
}

// -- name: SuspectQueue
const suspectQueueSQL = `SELECT leasehold.suspect_queue($1, $2)::text`

// Mark marks one tenant's calls of a tool, or all of them if tenant is "". Call it after the pause is stored.
func Mark(ctx context.Context, db Database, tool, tenant string) error {
	_, err := dbcall.Query(ctx, db.Pool(), dbcall.Retried("mark suspect calls", suspectQueueSQL, tool, tenant), pgx.RowTo[string])
	return err
}
