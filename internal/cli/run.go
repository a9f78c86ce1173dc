package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) runCommand() *cobra.Command {
	return group("run", "Inspect, watch, signal and cancel runs", e.runList(), e.runShow(), e.runWatch(), e.runCancel(),
		e.runSignal(), e.runQuestions(), e.runBlocked(), e.runContinue(), e.runCheck(), e.runExport())
}

func (e *env) runList() *cobra.Command {
	var (
		p      pageFlags
		filter control.RunQuery
		stuck  stuckFlags
	)
	cmd := &cobra.Command{
		Use: "list", Short: "List runs, newest first", Example: `  leasehold run list --status live   # pending or running
  leasehold run list --status failed --queue billing --since 2h
  leasehold run list --stuck
  leasehold run list --task order-1 -o json | jq -r '.[].run_id'`,
		Args: noArgs,
		RunE: e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
			if filter.Since < 0 {
				return usageError{errors.New("--since must be above zero")}
			}
			if stuck.given() {
				return e.listStuck(ctx, st, stuck, filter.RunQuery, p)
			}
			list, err := searchList(ctx, e, st, p, filter.Filter(), control.RunCursor, st.ListRuns, (*control.Service).ScanRuns)
			if err != nil {
				return err
			}
			return e.printRuns(list, filter.TaskID != "")
		}),
	}
	p.add(cmd)
	stuck.add(cmd.Flags())
	addRunFilters(cmd.Flags(), &filter.RunQuery, append([]string{"live"}, namesOf(protocol.RunStatuses())...))
	cmd.Flags().StringVar((*string)(&filter.TaskID), "task", "", "filter by task")
	return cmd
}

// addRunFilters adds the filters that run list and the bulk actions share.
func addRunFilters(flags *pflag.FlagSet, q *store.RunQuery, statuses []string) {
	addChoice(flags, &q.Status, "status", "filter by status", statuses...)
	flags.StringVar(&q.Workflow, "workflow", "", "filter by workflow")
	flags.StringVar(&q.Queue, "queue", "", "filter by queue")
	flags.StringVar(&q.Tenant, "tenant", "", "filter by tenant")
	addLabelFilter(flags, &q.Labels)
	flags.DurationVar(&q.Since, "since", 0, "only runs created within this long from now")
}

// runOf formats a run ID, or returns "" for nil.
func runOf(id *protocol.RunID) string {
	if id == nil {
		return ""
	}
	return id.String()
}
