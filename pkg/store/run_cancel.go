package store

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const cancelRunSQL = `SELECT outcome, status, $1::uuid FROM leasehold.cancel_run($1, $2, $3, $4)`

// CancelRun ends a run permanently, cancels its prepared operations and starts its undos. Dispatching and unknown
// operations are still resolved to their real outcome. The error wraps ErrNotFound, or ErrTerminal
// if the run had already ended (the message has its status).
func (s *Store) CancelRun(ctx context.Context, run protocol.RunID, by Actor) error {
	_, err := s.cancel(ctx, "cancel run "+run.String(), cancelRunSQL, run.String(), by)
	return err
}

const cancelTaskSQL = `SELECT outcome, status, run_id FROM leasehold.cancel_task($1, $2, $3, $4)`

// CancelTask is CancelRun for the task's active run, whose id it returns. The task cannot escape it
// by continuing as new.
func (s *Store) CancelTask(ctx context.Context, task protocol.TaskID, by Actor) (protocol.RunID, error) {
	return s.cancel(ctx, fmt.Sprintf("cancel task %q", task), cancelTaskSQL, string(task), by)
}

const cancelKeepingSQL = `SELECT outcome, status, run_id FROM leasehold.cancel_keeping_effects($1, $2, $3, $4)`

// CancelKeepingEffects is CancelTask, except that the undos of the task and of the descendants that end with it are permanently
// given up, and no remote job is cancelled. Undos that have started go on. It needs a reason. The error wraps ErrNotAllowed for a
// compensation task or while an ancestor is live, and ErrSecondPerson until a second operator has agreed, if a tool requires that.
func (s *Store) CancelKeepingEffects(ctx context.Context, task protocol.TaskID, by Actor) (protocol.RunID, error) {
	return s.cancel(ctx, fmt.Sprintf("cancel task %q", task), cancelKeepingSQL, string(task), by)
}

func (s *Store) cancel(ctx context.Context, verb, sql, id string, by Actor) (protocol.RunID, error) {
	call := protocol.NewCallID()
	type row struct {
		Outcome string
		Status  zeronull.Text
		Run     *uuid.UUID
	}
	rows, err := query(ctx, s, retried(verb, sql, id, uuid.UUID(call), by.Name, by.Reason), pgx.RowToStructByPos[row])
	if err != nil {
		return protocol.RunID{}, err
	}
	switch got := rows[0]; got.Outcome {
	case "ok":
		s.notifier.sendProgress(1, protocol.RunID(*got.Run))
		s.notifier.send(ChannelRuns) // the run may have held a concurrency slot
		_ = s.RelayChildUpdates(ctx) // tells the parent and the children; if it fails, a reconciler does that later
		return protocol.RunID(*got.Run), nil
	case "compensation":
		return protocol.RunID{}, fmt.Errorf("%s: %w: its undos have started; to stop them, cancel it plainly, and give up each remaining undo", verb, protocol.ErrNotAllowed)
	default:
		const parentLive = "an ancestor is live, and could then fail and undo its other effects; keep the effects of the topmost ancestor that --dry-run lists instead"
		return protocol.RunID{}, actionRow{Outcome: got.Outcome, Status: got.Status}.err(verb, parentLive)
	}
}
