// Package taskstate reads the state of many tasks in one statement, for the console's watcher and for workers.
// These reads are not part of the store's public API.
//
// It applies no scope, and does not retry.
package taskstate

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// State is a row of watch_tasks. See migrations/functions/task/watch.sql.
type State struct {
	Run              protocol.RunID
	Tenant, Workflow string
	Status, Version  string
	Executing        bool
}

// -- name: WatchTasks
const watchTasksSQL = `SELECT run_id, tenant, workflow, status, version, executing FROM leasehold.watch_tasks($1, $2)`

// Read returns a state for each id and its kind, in order.
func Read(ctx context.Context, pool *pgxpool.Pool, ids, kinds []string) ([]State, error) {
	return collect(ctx, pool, "watch tasks", scanState, func(c *pgxpool.Conn) (pgx.Rows, error) { return c.Query(ctx, watchTasksSQL, ids, kinds) })
}

func collect[T any](
	ctx context.Context, pool *pgxpool.Pool, verb string, scan pgx.RowToFunc[T], query func(*pgxpool.Conn) (pgx.Rows, error),
) (list []T, err error) {
	err = dbconn.With(ctx, pool, func(conn *pgxpool.Conn) error {
		rows, err := query(conn)
		if err == nil {
			list, err = pgx.CollectRows(rows, scan)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", verb, err)
	}
	return list, nil
}

func scanState(row pgx.CollectableRow) (s State, err error) {
	err = row.Scan((*uuid.UUID)(&s.Run), &s.Tenant, &s.Workflow, &s.Status, &s.Version, &s.Executing)
	return s, err
}
