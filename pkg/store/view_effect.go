package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// TaskEffects says what a task and its descendants have done in the outside world, and what still stands.
type TaskEffects struct {
	// Effects lists up to 1,000 effects, oldest first, and Total counts all effects. If there are more than 1,000, the
	// oldest effects in the states standing and undone are left out first.
	Effects []EffectView `json:"effects"`
	Total   int          `json:"total"`
}

// EffectView is a call that has had an effect, or may have.
type EffectView struct {
	TaskID      protocol.TaskID      `json:"task_id"`
	OperationID protocol.OperationID `json:"operation_id"`
	StepID      protocol.StepID      `json:"step_id"`
	Tool        string               `json:"tool"`
	// State is not_sent for a call that was still unsent when its run failed, and was cancelled for that reason.
	State string `enum:"possible,standing,being_undone,undone,undo_failed,given_up,not_sent" json:"state"`
	// UndoOperationID is the latest call that tries to undo the effect. UndoTaskID is the compensation task that is responsible
	// for undoing it.
	UndoOperationID protocol.OperationID `json:"undo_operation_id,omitempty"`
	UndoTaskID      protocol.TaskID      `json:"undo_task_id,omitempty"`
	CreatedAt       time.Time            `json:"created_at"`
}

const taskEffectsSQL = `SELECT e FROM leasehold.task_effects($1) e`

// TaskEffects reads the effects of a task's family. For a compensation task, it reads those of the task being undone.
// If the task does not exist, the error wraps ErrNotFound.
func (s *Store) TaskEffects(ctx context.Context, id protocol.TaskID) (TaskEffects, error) {
	list, err := query(ctx, s, retried("read effects", taskEffectsSQL, string(id)), pgx.RowTo[TaskEffects])
	return one(fmt.Sprintf("task %q", id), list, err)
}
