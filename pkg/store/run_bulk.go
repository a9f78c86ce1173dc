package store

import (
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// BulkAction is what a [BulkRequest] does with each run.
type BulkAction string

// The bulk actions.
const (
	BulkCancel BulkAction = "cancel"
	BulkRetry  BulkAction = "retry"
	// BulkContinue selects only blocked runs.
	BulkContinue BulkAction = "continue"
)

// BulkRequest applies an action to one batch of the runs that match a filter, newest first.
type BulkRequest struct {
	Action BulkAction
	// Filter needs at least one condition. Filter.Status defaults to "live" for BulkCancel, "failed" for BulkRetry and
	// "running" for BulkContinue. To get the next batch, set Filter.After to the previous [BulkBatch.Next].
	Filter RunQuery
	// DryRun lists the runs and changes nothing.
	DryRun bool
	Actor  Actor
	// RepeatEffects lets BulkContinue include the runs that would repeat an effect.
	RepeatEffects bool
	// KeepEffects makes BulkCancel start no undo, as [Store.CancelKeepingEffects] does. The console's API does not offer it.
	KeepEffects bool
}

// BulkBatch is the result of a [BulkRequest].
type BulkBatch struct {
	Items []BulkItem
	// Next is the position of the next batch. It is zero after the last one.
	Next Cursor
}

// BulkItem is the result for one run.
type BulkItem struct {
	RunID     protocol.RunID  `json:"run_id"`
	TaskID    protocol.TaskID `json:"task_id"`
	Workflow  string          `json:"workflow"`
	CreatedAt time.Time       `json:"created_at"`
	// Outcome is cancelled, retried, continued, skipped or, in a dry run, matched.
	Outcome string `json:"outcome" enum:"cancelled,retried,continued,skipped,matched"`
	// Error says why the run was skipped.
	Error string `json:"error,omitempty"`
	// NewRunID is the run that a retry started.
	NewRunID *protocol.RunID `json:"new_run_id,omitempty"`
	// Undos is how many undos a cancellation of the run starts, with those of its descendants.
	Undos int `json:"undos,omitempty"`
	// Blocked and BlockedDetail say what a continued run goes past.
	Blocked       *protocol.Mismatch       `json:"blocked,omitempty"`
	BlockedDetail *protocol.MismatchDetail `json:"blocked_detail,omitempty"`
}
