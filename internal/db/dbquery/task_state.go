package dbquery

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// TaskState is a row of watch_tasks. See migrations/functions/views/watch.sql.
type TaskState struct {
	Run              protocol.RunID
	Tenant, Workflow string
	Status, Version  string
	Progress         string
	Executing        bool
	// Call is the state of an MCP call, and Result is the task's result, both as stored JSON. They save the caller a second query.
	// If the field that the caller needs is empty, the caller must make that query.
	Call, Result string
}

const watchTasksSQL = `SELECT run_id, tenant, workflow, status, version, progress, executing, call, result
  FROM leasehold.watch_tasks($1, $2, coalesce($3::text[], '{}'))`

// ReadTaskStates returns a state for each id, in order. kinds[i] says what a client waits for on ids[i], such as "result" or
// "stream". privateTools are the configured tools with hidden fields.
func ReadTaskStates(ctx context.Context, pool *pgxpool.Pool, ids, kinds, privateTools []string) (states []TaskState, err error) {
	err = dbconn.With(ctx, pool, func(conn *pgxpool.Conn) error {
		rows, err := conn.Query(ctx, watchTasksSQL, ids, kinds, privateTools)
		if err == nil {
			states, err = pgx.CollectRows(rows, scanTaskState)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("watch tasks: %w", err)
	}
	return states, nil
}

func scanTaskState(row pgx.CollectableRow) (s TaskState, err error) {
	err = row.Scan((*uuid.UUID)(&s.Run), &s.Tenant, &s.Workflow, &s.Status, &s.Version, &s.Progress, &s.Executing, &s.Call, &s.Result)
	return s, err
}
