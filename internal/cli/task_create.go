package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control/taskspec"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) taskCreate() *cobra.Command {
	var (
		file, labels string
		wait         bool
		timeout      time.Duration
	)
	cmd := &cobra.Command{
		Use:   "create -f FILE",
		Short: "Create tasks from a YAML, JSON or JSON Lines file",
		Long: `Create the tasks of a YAML, JSON or JSON Lines file.

The whole file is checked first: a mistake creates nothing (exit code 2). Tasks
are then created in batches. If a batch fails, the tasks before it are printed.

Creation is idempotent by task_id, so the command is safe to repeat. A different
definition under an existing id is a conflict (exit code 4).

--wait waits for the tasks and prints a single task's result as JSON. Several
tasks, or -o, give a list. The exit code is 6 if a task failed, else 7 if one was
cancelled, else 4 after --timeout. Interrupting the wait does not affect the tasks.
While a task is not moving, each new cause is printed to standard error.

If TRACEPARENT is set (W3C Trace Context), each run's trace links to that span.`,
		Example: `  leasehold task create -f order-1.yaml
  leasehold task create -f order-1.yaml --label team=billing --wait

  # order-1.yaml
  task_id: order-1
  workflow: plan
  input:
    order: {id: 4711, amount: 4900}
    steps:
      - id: charge
        tool: payments
        request: {order: {$ref: "input#/order/id"}, amount: {$ref: "input#/order/amount"}}`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if timeout < 0 || timeout > 0 && !wait {
				return usageError{errors.New("--timeout needs --wait and must not be negative")}
			}
			var tasks taskspec.Spool
			defer tasks.Close()
			if err := e.readTasks(cmd.Context(), file, labels, &tasks); err != nil {
				return err
			}
			return e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
				if !wait {
					return e.createTasks(ctx, st, &tasks, e.printCreated)
				}
				return e.createTasks(ctx, st, &tasks, func(made []createdTask) error { return e.awaitTasks(ctx, st, made, timeout) })
			})(cmd, nil)
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "task file; - is standard input")
	cmd.Flags().Var((*labelsFlag)(&labels), "label", "set a label on each new task; can be repeated")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait for the tasks to finish and print their results")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "stop waiting after this long; 0 means no limit")
	return cmd
}

// maxWarnings is how many different warnings one command prints.
const maxWarnings = 10

// createTasks calls done if all tasks exist afterwards. Otherwise it prints those that do.
func (e *env) createTasks(ctx context.Context, st ledger, tasks *taskspec.Spool, done func([]createdTask) error) error {
	var (
		errs     []error
		made     []createdTask
		warnings []string
	)
	status := newProgress(e.Err)
	err := tasks.EachBatch(func(batch []store.NewTask) error {
		status.show("Creating tasks: %d of %d", len(made)+len(errs), tasks.Len())
		out, err := st.CreateTasks(ctx, e.by(), batch)
		for _, o := range out {
			if o.Err != nil {
				errs = append(errs, o.Err)
				continue
			}
			made = append(made, createdTask{o.TaskID, o.RunID, o.Existed})
			if o.Warning != "" && len(warnings) < maxWarnings && !slices.Contains(warnings, o.Warning) {
				warnings = append(warnings, o.Warning)
			}
		}
		return err
	})
	status.clear()
	for _, warning := range warnings {
		e.say("warning: %s", warning)
	}
	if err != nil && len(made)+len(errs) == 0 {
		return err
	}
	if err == nil && len(errs) == 0 {
		return done(made)
	}
	printErr := e.printCreated(made)
	if tasks.Len() > 1 && len(made) < tasks.Len() {
		e.say("%d of %d tasks were created or already existed, %d were refused, %d are unconfirmed. The command is safe to repeat.",
			len(made), tasks.Len(), len(errs), tasks.Len()-len(made)-len(errs))
	}
	return errors.Join(append(errs, err, printErr)...)
}

func (e *env) printCreated(made []createdTask) error {
	rows := make([][]string, len(made))
	for i, t := range made {
		rows[i] = []string{string(t.TaskID), t.RunID.String(), map[bool]string{true: "existed", false: "created"}[t.Existed]}
	}
	return e.print(made, []string{"task", "run", "outcome"}, rows)
}
