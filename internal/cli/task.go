package cli

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) taskCommand() *cobra.Command {
	return group("task", "Create, inspect, cancel and retry tasks",
		e.taskCreate(), e.taskCancel(), e.taskRetry(), e.taskSay(), e.taskList(), e.taskShow())
}

// createdTask is the output of `task create` and `task retry`.
type createdTask struct {
	TaskID  protocol.TaskID `json:"task_id"`
	RunID   protocol.RunID  `json:"run_id"`
	Existed bool            `json:"existed"`
}

func (e *env) taskList() *cobra.Command {
	p, filter := pageFlags{}, store.TaskFilter{}
	cmd := &cobra.Command{
		Use: "list", Short: "List tasks, newest first", Example: `  leasehold task list --label team=billing --limit 10`,
		Args: noArgs,
		RunE: e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
			list, err := searchList(ctx, e, st, p, filter, control.TaskCursor, st.FindTasks, (*control.Service).Tasks)
			if err != nil {
				return err
			}
			return e.printTasks(list)
		}),
	}
	p.add(cmd)
	addLabelFilter(cmd.Flags(), &filter.Labels)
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
				{"purged", stampOf(t.PurgedAt)},
			}); err != nil {
				return err
			}
			_, _ = fmt.Fprintln(e.Out)
			return e.printRuns(runs, true)
		}),
	}
}
