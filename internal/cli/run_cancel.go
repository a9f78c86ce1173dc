package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// cancelledRun is the output of `run cancel` and `task cancel`.
type cancelledRun struct {
	RunID           protocol.RunID     `json:"run_id"`
	Status          protocol.RunStatus `json:"status"`
	StandingEffects []protocol.Effect  `json:"standing_effects,omitempty"`
	// Plan was read just before the cancellation. It is nil if it has no actions, or could not be read.
	Plan *store.CancelPlan `json:"plan,omitempty"`
}

const cancelHelp = `

--dry-run lists the undos, the calls that may still be sent, and the ancestors
that may fail next. A real cancellation prints that list on standard error.

--keep-effects starts no undo, and gives them up for good. It needs --reason, and
is refused while an ancestor is live, or if the task is already cancelled. With
filters, it does not work through --server.`

const keepEffectsUsage = "undo nothing, and cancel no remote job"

func (e *env) runCancel() *cobra.Command {
	r := &store.BulkRequest{Action: store.BulkCancel}
	cmd := &cobra.Command{
		Use:   "cancel {RUN | TASK | FILTERS}",
		Short: "Cancel a run, or all runs that match a filter, and undo their effects",
		Long: `Cancel a run, its prepared operations and its running children, and start their
undos. Operations already sent may still take effect, and are still resolved.
Cancelling a finished run is a conflict (exit code 4).

A task id selects the task's active run, even while it continues as new. Effects
of children and earlier runs that stay uncompensated are named on standard error.` + cancelHelp,
		Example: `  leasehold run cancel order-1 --dry-run
  leasehold run cancel order-1 --reason "ordered twice"
  leasehold run cancel 01a22fc4-1dcf-706b-967d-6e75ee0e4e1d --keep-effects --reason "finished by hand"
  leasehold run cancel --workflow import --since 2h --dry-run`,
		Args: exactArgs("RUN"),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			if args[0] == "" {
				return usageError{errors.New("the run or task id is empty")}
			}
			task, err := taskToCancel(ctx, l, args[0])
			switch {
			case !r.DryRun && !r.KeepEffects:
				// If the task could not be read, the cancellation itself succeeds or reports why not.
				return e.cancel(ctx, l, task, false, func() (protocol.RunID, error) { return cancelRunOrTask(ctx, l, args[0], e.by()) })
			case err != nil:
				return err
			}
			return e.cancelTask(ctx, l, task, r.KeepEffects, r.DryRun)
		}),
	}
	cmd = e.withBulk(cmd, r) // which limits the flags that exist by then to a single run
	cmd.Flags().BoolVar(&r.KeepEffects, "keep-effects", false, keepEffectsUsage)
	return cmd
}

func (e *env) taskCancel() *cobra.Command {
	var keepEffects, dryRun bool
	cmd := &cobra.Command{
		Use:   "cancel TASK",
		Short: "Cancel a task's active run, and undo its effects",
		Long: `Cancel a task's active run and start its undos, as "run cancel" does. It is safe
to repeat: a task that is already cancelled is no error. One that has succeeded or
failed is a conflict (exit code 4).

A submitter's token with cancel=own can cancel the tasks that it created, but can
use neither of these flags.` + cancelHelp,
		Example: `  leasehold task cancel order-1 --dry-run
  leasehold task cancel order-1 --reason "ordered twice"
  leasehold task cancel order-1 --keep-effects --reason "finished by hand"`,
		Args: exactArgs("TASK"),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			if args[0] == "" {
				return usageError{errors.New("the task id is empty")}
			}
			return e.cancelTask(ctx, l, protocol.TaskID(args[0]), keepEffects, dryRun)
		}),
	}
	cmd.Flags().BoolVar(&keepEffects, "keep-effects", false, keepEffectsUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list what would happen, and change nothing")
	return cmd
}

// taskToCancel returns the task of the live run with the given id. If there is no such run, id is a task's.
func taskToCancel(ctx context.Context, l ledger, id string) (protocol.TaskID, error) {
	runID, malformed := protocol.ParseRunID(id)
	if malformed == nil {
		switch run, err := l.GetRun(ctx, runID); {
		case err == nil && run.Status.Terminal(): // its task may have a newer run, which the operator has not named
			return "", fmt.Errorf("run %s: %w: %s", id, protocol.ErrTerminal, run.Status)
		case !errors.Is(err, protocol.ErrNotFound):
			return run.TaskID, err
		}
	}
	return protocol.TaskID(id), nil
}

func (e *env) cancelTask(ctx context.Context, l ledger, task protocol.TaskID, keepEffects, dryRun bool) error {
	if dryRun {
		return e.printCancelPlan(ctx, l, task, keepEffects)
	}
	return e.cancel(ctx, l, task, keepEffects, func() (protocol.RunID, error) {
		if keepEffects {
			// An earlier cancellation is no success here, because it may have started the undos.
			return l.CancelKeepingEffects(ctx, task, e.by())
		}
		id, err := l.CancelTask(ctx, task, e.by())
		if errors.Is(err, protocol.ErrTerminal) {
			if ended, readErr := l.TaskResult(ctx, task, 0); readErr != nil || ended.Status == protocol.RunCancelled {
				return ended.RunID, readErr
			}
		}
		return id, err
	})
}

func (e *env) printCancelPlan(ctx context.Context, l ledger, task protocol.TaskID, keepEffects bool) error {
	plan, err := l.PlanCancel(ctx, task, keepEffects)
	if err != nil {
		return err
	}
	if plan.Status.Terminal() {
		return fmt.Errorf("task %q: %w: %s", task, protocol.ErrTerminal, plan.Status)
	}
	rows := make([][]string, len(plan.Actions))
	for i, a := range plan.Actions {
		rows[i] = []string{a.Action, string(a.TaskID), string(a.StepID), a.Tool, control.DescribeCancelAction(a), string(a.OperationID)}
	}
	if err := e.print(plan, []string{"action", "task", "step", "tool", "detail", "operation"}, rows); err != nil {
		return err
	}
	e.sayUnlisted(plan)
	if keepEffects && control.HasLiveAncestor(plan) {
		return fmt.Errorf("task %q: %w: --keep-effects is refused while an ancestor is live", task, protocol.ErrNotAllowed)
	}
	e.say("cancelling would start %d undo(s); nothing was changed", plan.Undos)
	return nil
}

// cancel calls send, which cancels the task, and prints what that does. A plan that cannot be read does not prevent the
// cancellation, because a submitter may not read it.
func (e *env) cancel(ctx context.Context, l ledger, task protocol.TaskID, keepEffects bool, send func() (protocol.RunID, error)) error {
	plan, planErr := l.PlanCancel(ctx, task, keepEffects)
	id, err := send()
	if err != nil {
		return err
	}
	run, err := l.GetRun(ctx, id)
	if err = cmp.Or(err, planErr); err != nil && !isForbidden(err) { // a submitter cannot read runs
		e.say("the run is cancelled; cannot read what becomes of its effects: %v", err)
	}
	out := cancelledRun{RunID: id, Status: protocol.RunCancelled, StandingEffects: run.StandingEffects}
	if plan.Total > 0 {
		out.Plan = &plan
	}
	for _, a := range plan.Actions {
		subject := "task " + string(a.TaskID)
		if a.OperationID != "" {
			subject = fmt.Sprintf("%s (%s)", a.OperationID, a.Tool)
		}
		e.say("%s: %s", subject, control.DescribeCancelAction(a))
	}
	e.sayUnlisted(plan)
	for _, effect := range run.StandingEffects {
		e.say("not compensated: %s", describeEffect(effect))
	}
	return e.print(out, nil, [][]string{{id.String(), "cancelled"}})
}

func (e *env) sayUnlisted(plan store.CancelPlan) {
	if more := plan.Total - len(plan.Actions); more > 0 {
		e.say("%d more are not listed", more)
	}
}

func isForbidden(err error) bool {
	problem, remote := errors.AsType[*client.Problem](err)
	return remote && problem.Status == http.StatusForbidden
}

// cancelRunOrTask cancels the run with the given id, or else the active run of the task with that id.
func cancelRunOrTask(ctx context.Context, l ledger, id string, by store.Actor) (protocol.RunID, error) {
	if run, malformed := protocol.ParseRunID(id); malformed == nil {
		// A task id may be a UUID too.
		if err := l.CancelRun(ctx, run, by); !errors.Is(err, protocol.ErrNotFound) {
			return run, err
		}
	}
	run, err := l.CancelTask(ctx, protocol.TaskID(id), by)
	if errors.Is(err, protocol.ErrNotFound) {
		err = fmt.Errorf("run or task %q: %w", id, protocol.ErrNotFound)
	}
	return run, err
}

func describeEffect(e protocol.Effect) string {
	return fmt.Sprintf("%s (%s, %s) of task %s", e.OperationID, e.Tool, e.Status, e.TaskID)
}
