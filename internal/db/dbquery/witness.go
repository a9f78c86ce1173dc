package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

const markWitnessedSQL = `SELECT leasehold.mark_witnessed()`

// MarkWitnessed records in the database that it has a witness. Call it only after a witness has stored a heartbeat.
func MarkWitnessed(ctx context.Context, db Database) error {
	call := dbcall.Retried("mark the database as witnessed", markWitnessedSQL)
	_, err := dbcall.Query(ctx, db.Pool(), call, func(pgx.CollectableRow) (struct{}, error) { return struct{}{}, nil })
	return err
}
