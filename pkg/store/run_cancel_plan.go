package store

import "github.com/leasehold/leasehold/pkg/protocol"

// CancelPlan says what cancelling a task would do at the time when it was read. A live run may send more calls afterwards.
type CancelPlan struct {
	// RunID is the task's active run, and Status is that run's status. If the run has ended, the plan has no actions.
	RunID  protocol.RunID     `json:"run_id"`
	Status protocol.RunStatus `json:"status"`
	// Actions lists up to 1,000 actions, with the undos last, newest first. Total counts all actions, and Undos those that undo an effect.
	Actions []CancelAction `json:"actions"`
	Total   int            `json:"total"`
	Undos   int            `json:"undos"`
}

// CancelAction is one consequence of a cancellation, besides the end of the task and its live descendants.
type CancelAction struct {
	// Action is undo if UndoTool will undo the call's effect, or keep if that undo is given up. It is may_be_sent for an open call
	// that may still be resent, and cancel_job for one that its tool is asked to cancel. It is stop for a resumable call that
	// is stopped. It is parent_may_fail if TaskID is a live ancestor, which may fail because of the cancellation, and then undo its own effects.
	Action string          `enum:"undo,keep,may_be_sent,cancel_job,stop,parent_may_fail" json:"action"`
	TaskID protocol.TaskID `json:"task_id"`
	// OperationID, StepID, Tool and Status describe the call. A call that is still open is undone only if it takes effect.
	OperationID protocol.OperationID     `json:"operation_id,omitempty"`
	StepID      protocol.StepID          `json:"step_id,omitempty"`
	Tool        string                   `json:"tool,omitempty"`
	Status      protocol.OperationStatus `json:"status,omitempty"`
	UndoTool    string                   `json:"undo_tool,omitempty"`
}
