package client

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// Submit creates a task in the caller's transaction: the task exists only if tx commits. With a
// pool or connection it commits at once. The login needs the role leasehold_submitter.
//
// Submitting the same definition again returns the existing task. The input is stored as given,
// so encrypt sensitive fields first.
//
// The error matches [protocol.ErrInvalid], with a [protocol.FieldError], or [protocol.ErrTaskConflict]
// or [protocol.ErrGateClosed]. A serialisation failure remains a *pgconn.PgError. Roll back after
// any error. Outside a transaction, repeat the call after [protocol.ErrOutcomeUnknown].
func Submit(ctx context.Context, tx store.Querier, task store.NewTask) (store.CreatedTask, error) {
	if task.Workflow == plan.Name {
		if err := plan.Validate(task.Input); err != nil {
			err = fmt.Errorf("submit task %q: %w", task.TaskID, &protocol.FieldError{Field: "input", Err: err})
			return store.CreatedTask{TaskID: task.TaskID, Err: err}, err
		}
	}
	return store.SubmitTask(ctx, tx, task)
}
