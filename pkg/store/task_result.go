package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// TaskResult is the state of a task's active run. Result and Failure are masked.
type TaskResult struct {
	TaskID protocol.TaskID    `json:"task_id"`
	RunID  protocol.RunID     `json:"run_id"`
	Status protocol.RunStatus `json:"status"`
	// Result is what the workflow of a succeeded task has returned.
	Result json.RawMessage `json:"result,omitempty"`
	// Failure has the text of a failed task's error in its member "error", or else in "message".
	Failure json.RawMessage `json:"failure,omitempty"`
	// Purged reports that the task's result or failure has been deleted.
	Purged bool `json:"purged,omitempty"`

	// The store leaves the fields below empty. The HTTP API sets them.

	// Cause is set while a live task, or a descendant that it waits for, is held up.
	Cause CauseKind `json:"cause,omitempty"`
	// FailureCode is set for a failed task, unless it is purged or its failure was stored without a code.
	FailureCode FailureCode `json:"failure_code,omitempty"`
	// FailedStep is the step of the call that has failed the task.
	FailedStep protocol.StepID `json:"failed_step,omitempty"`
	// Masked says why the result or failure is withheld whole. Its wording may change.
	Masked string `json:"masked,omitempty"`
}

// FailureCode says why a task has failed. Its other steps may have had effects. Later releases may add codes.
type FailureCode string

// The failure codes.
const (
	FailureDenied   FailureCode = "denied"             // an operator has denied a call
	FailureRejected FailureCode = "rejected"           // a tool has refused a call
	FailureCall     FailureCode = "call_failed"        // a call has ended without an effect for another reason
	FailureRepeat   FailureCode = "repeat"             // a call was not sent, because an earlier one has had its effect
	FailureChild    FailureCode = "child_failed"       // a child task has failed or was cancelled
	FailureTimeout  FailureCode = "timeout"            // a timeout of the workflow has passed
	FailureDeadline FailureCode = "deadline_exceeded"  // the task's deadline has passed
	FailureAttempts FailureCode = "attempts_exhausted" // the run has used up its attempts
	FailureError    FailureCode = "error"              // the workflow has returned another error
)

const taskResultSQL = `SELECT run_id, status, result, failure FROM leasehold.task_result($1)`

// TaskResult is [PollTaskResult] on the store's pool.
func (s *Store) TaskResult(ctx context.Context, id protocol.TaskID, wait time.Duration) (TaskResult, error) {
	if err := dbconn.Refusal(ctx); err != nil {
		return TaskResult{}, err
	}
	return PollTaskResult(ctx, s.pool, id, wait)
}

// PollTaskResult returns a task's state when the task has finished, or after wait. It holds
// no connection between polls. The error wraps ErrNotFound for an unknown task.
func PollTaskResult(ctx context.Context, db Querier, id protocol.TaskID, wait time.Duration) (TaskResult, error) {
	waiting, stop := context.WithTimeout(ctx, wait)
	defer stop()
	for attempt := 0; ; attempt++ {
		r, err := readTaskResult(ctx, db, id)
		if err != nil || r.Status.Terminal() || waiting.Err() != nil {
			return r, err
		}
		select {
		case <-waiting.Done(): // one last poll, which fails if ctx has ended
		case <-time.After(backoff.Delay(20*time.Millisecond, 500*time.Millisecond, attempt)):
		}
	}
}

func readTaskResult(ctx context.Context, db Querier, id protocol.TaskID) (TaskResult, error) {
	ctx, stop := context.WithTimeout(ctx, callTimeout)
	defer stop()
	r := TaskResult{TaskID: id}
	err := db.QueryRow(ctx, taskResultSQL, string(id)).Scan((*uuid.UUID)(&r.RunID), (*string)(&r.Status), (*[]byte)(&r.Result), (*[]byte)(&r.Failure))
	if errors.Is(err, pgx.ErrNoRows) {
		err = protocol.ErrNotFound
	}
	if err != nil {
		return r, fmt.Errorf("read result of task %q: %w", id, dbconn.Redact(err))
	}
	r.Purged = r.Status == protocol.RunSucceeded && r.Result == nil || r.Status == protocol.RunFailed && r.Failure == nil
	decode(&r.Result, &r.Failure)
	return r, nil
}
