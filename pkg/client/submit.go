package client

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// Submit creates a task in the caller's transaction: the task exists only if tx commits. If tx is a pool or connection,
// the task is committed at once. The login needs the role leasehold_submitter.
//
// Submitting the same definition again returns the existing task. The input is stored as given,
// so encrypt sensitive fields first.
//
// The error matches [ErrInvalid] (as a [FieldError]), [ErrTaskConflict] or [ErrGateClosed]. A serialisation failure
// remains a *pgconn.PgError. Roll back after any error. Outside a transaction, repeat the call after
// [ErrOutcomeUnknown].
func Submit(ctx context.Context, tx store.Querier, task NewTask) (CreatedTask, error) {
	if err := checkPlan("input", task); err != nil {
		err = fmt.Errorf("submit task %q: %w", task.TaskID, err)
		return CreatedTask{TaskID: task.TaskID, Err: err}, err
	}
	return store.SubmitTask(ctx, tx, task)
}

// SendSignal sends a signal to a task in the caller's transaction: the workflow gets it only if tx commits. If tx is a
// pool or connection, the signal is committed at once. The login needs the role leasehold_submitter. The signal cannot
// have a RunID or a Question.
//
// With signal.Start, the task is first submitted as by [Submit]. With signal.Key, the call is safe
// to repeat, even after the task has ended. If the run ends before the signal is delivered, the
// signal stays with that run as unreceived.
//
// The error is one that [Submit] can return, or matches [ErrNotFound], [ErrTerminal], [ErrConflict] or [ErrNotAllowed].
// Roll back after any error.
func SendSignal(ctx context.Context, tx store.Querier, signal Signal) (SentSignal, error) {
	if signal.Start != nil {
		if err := checkPlan("start.input", *signal.Start); err != nil {
			return SentSignal{}, fmt.Errorf("signal task %q: %w", signal.Start.TaskID, err)
		}
	}
	return store.SignalTask(ctx, tx, signal)
}

func checkPlan(field string, task NewTask) error {
	if task.Workflow != plan.Name {
		return nil
	}
	if err := plan.Validate(task.Input); err != nil {
		return &FieldError{Field: field, Err: err}
	}
	return nil
}
