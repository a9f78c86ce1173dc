package control

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// watchKind says what a client waits for. See migrations/functions/task/watch.sql.
type watchKind string

const (
	watchResult watchKind = "result"
	watchStream watchKind = "stream"
	watchCall   watchKind = "call"
)

// subject is a task or call that a client waits for.
type subject struct {
	kind watchKind
	id   string
}

// watchState is a row of watch_tasks. It is zero if the subject does not exist or the poll has failed.
type watchState struct {
	run              protocol.RunID
	tenant, workflow string
	status, version  string
	executing        bool
}

// isOpen reports whether the subject is known not to have ended.
func (s subject) isOpen(state watchState) bool {
	if s.kind == watchCall {
		return isOpenCall(state.status)
	}
	return state.status != "" && !protocol.RunStatus(state.status).Terminal()
}

// notifiedAs returns the names of the subject in notifications.
func (s subject) notifiedAs(state watchState) []string {
	names := []string{store.HintName(protocol.OperationID(state.run.String()))}
	if s.kind != watchCall {
		return names
	}
	// A call ends with its operation, which a worker may not have registered yet.
	operation, err := protocol.NewOperationID(state.tenant, state.run, callStep, 1)
	if err != nil { // the call is the operation of another task
		operation = protocol.OperationID(s.id)
	}
	return append(names, store.HintName(operation))
}

// watchTimeout limits one poll, for which all clients wait.
const watchTimeout = 5 * time.Second

// -- name: WatchTasks
const watchTasksSQL = `SELECT run_id, tenant, workflow, status, version, executing FROM leasehold.watch_tasks($1, $2)`

// readStates returns the state of each subject, in order.
func (s *Service) readStates(ctx context.Context, subjects []subject) (states []watchState, err error) {
	ctx, stop := context.WithTimeout(ctx, watchTimeout)
	defer stop()
	ids, kinds := make([]string, len(subjects)), make([]string, len(subjects))
	for i, sub := range subjects {
		kinds[i] = string(sub.kind)
		if isStorable(sub.id) { // one client's id must not fail the poll for all
			ids[i] = sub.id
		}
	}
	err = dbconn.With(ctx, s.store.Pool(), func(conn *pgxpool.Conn) error {
		rows, err := conn.Query(ctx, watchTasksSQL, ids, kinds)
		if err == nil {
			states, err = pgx.CollectRows(rows, scanWatchState)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("watch tasks: %w", err)
	}
	return states, nil
}

func scanWatchState(row pgx.CollectableRow) (s watchState, err error) {
	err = row.Scan((*uuid.UUID)(&s.run), &s.tenant, &s.workflow, &s.status, &s.version, &s.executing)
	return s, err
}
