package control

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// watchKind says what a client waits for. See migrations/functions/views/watch.sql.
type watchKind string

const (
	watchResult   watchKind = "result"
	watchStream   watchKind = "stream"
	watchProgress watchKind = "progress"
	watchValue    watchKind = "value"
	watchCall     watchKind = "call"
)

// subject is a task or call that a client waits for.
type subject struct {
	kind watchKind
	id   string
}

// watchState has no status if the subject does not exist or the poll has failed.
type watchState = dbquery.TaskState

// isOpen reports whether the subject is known not to have ended.
func (s subject) isOpen(state watchState) bool {
	if s.kind == watchCall {
		return isOpenCall(state.Status)
	}
	return state.Status != "" && !protocol.RunStatus(state.Status).Terminal()
}

// notifiedAs returns the names by which a PostgreSQL notification may refer to the subject: those of
// its run and, for a call, its operation.
func (s subject) notifiedAs(state watchState) []string {
	names := []string{store.HintName(protocol.OperationID(state.Run.String()))}
	if s.kind != watchCall {
		return names
	}
	// A call ends when its operation does. Derive the operation's id, because a worker may not have created the operation yet.
	operation, err := protocol.NewOperationID(state.Tenant, state.Run, callStep, 1)
	if err != nil { // the call is the operation of another task
		operation = protocol.OperationID(s.id)
	}
	return append(names, store.HintName(operation))
}

// watchTimeout limits one poll, for which all clients wait.
const watchTimeout = 5 * time.Second

// readStates returns the state of each subject, in order.
func (s *Service) readStates(ctx context.Context, subjects []subject) ([]watchState, error) {
	ctx, stop := context.WithTimeout(ctx, watchTimeout)
	defer stop()
	ids, kinds := make([]string, len(subjects)), make([]string, len(subjects))
	for i, sub := range subjects {
		kinds[i] = string(sub.kind)
		if isStorable(sub.id) { // one client's id must not fail the poll for all
			ids[i] = sub.id
		}
	}
	return dbquery.ReadTaskStates(ctx, s.store.Pool(), ids, kinds, s.privateTools)
}

// polledResult returns the result that a poll has brought. It needs no masking.
func polledResult(state watchState) json.RawMessage {
	doc := json.RawMessage(state.Result)
	dbquery.Decode(&doc)
	return doc
}
