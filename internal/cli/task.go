package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) taskCommand() *cobra.Command {
	return group("task", "Create, inspect and retry tasks",
		e.taskCreate(), e.taskRetry(), e.taskList(), e.taskShow())
}

// createdTask is the answer of `task create` and `task retry`.
type createdTask struct {
	TaskID  protocol.TaskID `json:"task_id"`
	RunID   protocol.RunID  `json:"run_id"`
	Existed bool            `json:"existed"`
}

func (e *env) taskRetry() *cobra.Command {
	r := store.RetryTask{}
	cmd := &cobra.Command{
		Use:   "retry {TASK | FILTERS}",
		Short: "Start a new run of a finished task",
		Long: `Start a new run of a finished task.

By default it reuses the results and operation ids of finished steps, so no
effect is repeated. --fresh starts from the beginning. If earlier effects
succeeded, --fresh lists them and requires --repeat-effects and --reason.`,
		Example: `  leasehold task retry order-1 --reason "the provider is back"
  leasehold task retry --status failed --workflow order --dry-run`,
		Args: exactArgs("TASK"),
		RunE: e.withLedger(func(ctx context.Context, st ledger, args []string) error {
			r.TaskID, r.Actor = protocol.TaskID(args[0]), e.by()
			run, err := st.RetryTask(ctx, r)
			var effects *store.EffectsExistError
			if errors.As(err, &effects) {
				for _, id := range effects.Effects {
					e.say("succeeded already: %s", id)
				}
				return fmt.Errorf("%w; resume without --fresh, or give --repeat-effects and --reason", err)
			}
			if err != nil {
				return err
			}
			return e.print(createdTask{TaskID: r.TaskID, RunID: run}, []string{"task", "run"}, [][]string{{args[0], run.String()}})
		}),
	}
	cmd.Flags().BoolVar(&r.Fresh, "fresh", false, "start from the beginning instead of resuming")
	cmd.Flags().BoolVar(&r.RepeatEffects, "repeat-effects", false, "with --fresh: repeat succeeded effects (needs --reason)")
	return e.withBulk(cmd, store.BulkRetry, "failed (default) or cancelled")
}

func (e *env) taskList() *cobra.Command {
	p, filter := pageFlags{}, store.TaskFilter{}
	cmd := &cobra.Command{
		Use: "list", Short: "List tasks, newest first", Example: `  leasehold task list --label team=billing --limit 10`,
		Args: noArgs,
		RunE: e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
			list, err := readList(e, p, control.TaskCursor, func(page store.Page) ([]store.TaskView, error) { return st.FindTasks(ctx, filter, page) })
			if err != nil {
				return err
			}
			return e.printTasks(list)
		}),
	}
	p.add(cmd)
	addLabelFilter(cmd, &filter.Labels)
	return cmd
}

func (e *env) printTasks(list []store.TaskView) error {
	rows := make([][]string, 0, len(list))
	for _, t := range list {
		rows = append(rows, []string{
			string(t.TaskID), string(t.Status), t.Workflow, t.ActiveRunID.String(), strconv.Itoa(t.Runs), stamp(t.CreatedAt),
		})
	}
	return e.print(list, []string{"task", "status", "workflow", "run", "runs", "created"}, rows)
}

func (e *env) taskShow() *cobra.Command {
	return &cobra.Command{
		Use: "show TASK", Short: "Show a task and its runs", Example: `  leasehold task show order-1`,
		Args: exactArgs("TASK"),
		RunE: e.withLedger(func(ctx context.Context, st ledger, args []string) error {
			t, err := st.GetTask(ctx, protocol.TaskID(args[0]))
			if err != nil {
				return err
			}
			runs, err := st.ListRuns(ctx, store.RunFilter{TaskID: t.TaskID}, store.Page{Limit: control.All})
			if err != nil {
				return err
			}
			if e.output == "json" {
				return e.printJSON(struct {
					store.TaskView
					RunList []store.RunView `json:"run_list"`
				}{t, runs})
			}
			if err := e.printPairs(nil, []pair{
				{"task", string(t.TaskID)},
				{"tenant", t.Tenant},
				{"workflow", t.Workflow},
				{"labels", labelsOf(t.Labels)},
				{"status", string(t.Status)},
				{"created", stamp(t.CreatedAt)},
				{"archived", stampOf(t.ArchivedAt)},
			}); err != nil {
				return err
			}
			_, _ = fmt.Fprintln(e.Out)
			return e.printRuns(runs)
		}),
	}
}
