package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

func (e *env) taskCreate() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "create -f FILE",
		Short: "Create tasks from a file (YAML or JSON, - for standard input)",
		Long: `Create tasks from a file: one task, or a list of them.

Creating is idempotent by task_id: the same definition again is the same task
(exit code 0), another definition under that id is a conflict (exit code 4).
The run's id is minted by the platform.

If TRACEPARENT is set (W3C Trace Context), the traces of the tasks' runs name
the span that it stands for.`,
		Example: `  leasehold task create -f order-1.yaml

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
			tasks, err := e.readTasks(file)
			if err != nil {
				return usageError{err}
			}
			e.trace(tasks)
			if e.remote() == "" { // a server does that itself
				if err := e.prepare(cmd.Context(), tasks); err != nil {
					return usageError{err}
				}
			}
			return e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
				return e.createTasks(ctx, st, tasks)
			})(cmd, nil)
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "file with the task or tasks; - is standard input")
	return cmd
}

// trace has the tasks name the span that this command is part of. A text that is
// none was set by somebody else for some other purpose, and stops nobody.
func (e *env) trace(tasks []store.NewTask) {
	parent := os.Getenv("TRACEPARENT")
	if parent == "" {
		return
	}
	if err := protocol.ValidateTraceParent(parent); err != nil {
		e.say("TRACEPARENT is passed over: %v", err)
		return
	}
	for i := range tasks {
		tasks[i].TraceParent = parent
	}
}

// prepare checks tasks and encrypts what the tools' data policies hide in their plans.
func (e *env) prepare(ctx context.Context, tasks []store.NewTask) error {
	if err := e.checkPlans(tasks); err != nil {
		return err
	}
	return e.sealTasks(ctx, tasks)
}

// checkPlans validates the built-in workflow's inputs before anything is
// created. Tool names are checked only where the configuration has tools.
func (e *env) checkPlans(tasks []store.NewTask) error {
	var names []string
	if cfg, err := e.load(""); err == nil {
		for _, t := range cfg.Tools {
			names = append(names, t.Name)
		}
	} else if !config.IsInvalid(err) {
		return err
	}
	var errs []error
	for _, t := range tasks {
		if t.Workflow != plan.Name {
			continue
		}
		if err := plan.Validate(t.Input, names...); err != nil {
			errs = append(errs, fmt.Errorf("task %q: %w", t.TaskID, err))
		}
	}
	return errors.Join(errs...)
}

func (e *env) createTasks(ctx context.Context, st ledger, tasks []store.NewTask) error {
	out, err := st.CreateTasks(ctx, e.by(), tasks)
	if err != nil {
		return err
	}
	var (
		errs []error
		made []createdTask
		rows [][]string
	)
	for _, o := range out {
		if o.Err != nil {
			errs = append(errs, o.Err)
			continue
		}
		made = append(made, createdTask{o.TaskID, o.RunID, o.Existed})
		rows = append(rows, []string{string(o.TaskID), o.RunID.String(), map[bool]string{true: "existed", false: "created"}[o.Existed]})
	}
	if err := e.print(made, []string{"task", "run", "outcome"}, rows); err != nil {
		return err
	}
	return errors.Join(errs...)
}
