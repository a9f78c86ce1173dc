package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// cancelledRun is the output of `run cancel` and `task cancel`.
type cancelledRun struct {
	RunID           protocol.RunID     `json:"run_id"`
	Status          protocol.RunStatus `json:"status"`
	StandingEffects []protocol.Effect  `json:"standing_effects,omitempty"`
}

func (e *env) runCancel() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cancel {RUN | TASK | FILTERS}",
		Short: "Cancel a run, or all runs that match a filter",
		Long: `Cancel a run and its prepared operations. Operations already sent may still take
effect, and are still resolved. Cancelling a finished run is a conflict (exit
code 4).

A task id selects the task's active run, even while it continues as new. Effects
of children and earlier runs that stay uncompensated are named on standard error.`,
		Example: `  leasehold run cancel order-1 --reason "ordered twice"
  leasehold run cancel 01a22fc4-1dcf-706b-967d-6e75ee0e4e1d
  leasehold run cancel --workflow import --since 2h --dry-run`,
		Args: exactArgs("RUN"),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			id, err := cancelRunOrTask(ctx, l, args[0], e.by())
			if err != nil {
				return err
			}
			return e.printCancelled(ctx, l, id)
		}),
	}
	return e.withBulk(cmd, &store.BulkRequest{Action: store.BulkCancel})
}

func (e *env) taskCancel() *cobra.Command {
	return &cobra.Command{
		Use:   "cancel TASK",
		Short: "Cancel a task's active run",
		Long: `Cancel a task's active run, as "run cancel" does. It is safe to repeat: a task
that is already cancelled is no error. One that has succeeded or failed is a
conflict (exit code 4).

A submitter's token with cancel=own can cancel the tasks that it created.`,
		Example: `  leasehold task cancel order-1 --reason "ordered twice"`,
		Args:    exactArgs("TASK"),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			task := protocol.TaskID(args[0])
			if task == "" {
				return usageError{errors.New("the task id is empty")}
			}
			id, err := l.CancelTask(ctx, task, e.by())
			if errors.Is(err, protocol.ErrTerminal) {
				if ended, readErr := l.TaskResult(ctx, task, 0); readErr != nil || ended.Status == protocol.RunCancelled {
					id, err = ended.RunID, readErr
				}
			}
			if err != nil {
				return err
			}
			return e.printCancelled(ctx, l, id)
		}),
	}
}

func (e *env) printCancelled(ctx context.Context, l ledger, id protocol.RunID) error {
	run, err := l.GetRun(ctx, id)
	if err != nil && !isForbidden(err) { // a submitter cannot read runs
		e.say("the run is cancelled; cannot read which effects are not compensated: %v", err)
	}
	for _, effect := range run.StandingEffects {
		e.say("not compensated: %s", describeEffect(effect))
	}
	return e.print(cancelledRun{id, protocol.RunCancelled, run.StandingEffects}, nil, [][]string{{id.String(), "cancelled"}})
}

func isForbidden(err error) bool {
	problem, remote := errors.AsType[*client.Problem](err)
	return remote && problem.Status == http.StatusForbidden
}

// cancelRunOrTask cancels the run with the given id, or else the active run of the task with that id.
func cancelRunOrTask(ctx context.Context, l ledger, id string, by store.Actor) (protocol.RunID, error) {
	if id == "" {
		return protocol.RunID{}, usageError{errors.New("the run or task id is empty")}
	}
	run, malformed := protocol.ParseRunID(id)
	if malformed == nil {
		// A task id may be a UUID too.
		if err := l.CancelRun(ctx, run, by); !errors.Is(err, protocol.ErrNotFound) {
			return run, err
		}
	}
	run, err := l.CancelTask(ctx, protocol.TaskID(id), by)
	switch {
	case !errors.Is(err, protocol.ErrNotFound):
		return run, err
	case malformed != nil: // earlier releases exit with code 2 here, and scripts may rely on that
		return run, usageError{fmt.Errorf("%q is neither a run id nor an existing task", id)}
	}
	return run, fmt.Errorf("run or task %q: %w", id, protocol.ErrNotFound)
}

func describeEffect(e protocol.Effect) string {
	return fmt.Sprintf("%s (%s, %s) of task %s", e.OperationID, e.Tool, e.Status, e.TaskID)
}
