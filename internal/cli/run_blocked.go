package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) runBlocked() *cobra.Command {
	return &cobra.Command{
		Use: "blocked", Short: "List up to 1,000 blocked runs", Example: `  leasehold run blocked`,
		Args: noArgs,
		RunE: e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
			runs, err := st.ListBlockedRuns(ctx)
			if err != nil {
				return err
			}
			rows := make([][]string, len(runs))
			for i, r := range runs {
				rows[i] = []string{r.RunID.String(), string(r.TaskID), r.Blocked.Reason, r.Blocked.Recorded, r.Blocked.Requested, stamp(r.Since)}
			}
			return e.print(runs, []string{"run", "task", "reason", "recorded", "requested", "since"}, rows)
		}),
	}
}

func (e *env) runContinue() *cobra.Command {
	r := &store.BulkRequest{Action: store.BulkContinue}
	cmd := &cobra.Command{
		Use:   "continue {RUN | TASK | FILTERS} --reason TEXT",
		Short: "Let a blocked run continue with the current code",
		Long: `Let a blocked run continue past the mismatch that "leasehold run show" reports.
A changed call returns its recorded outcome and is not sent again. A new call is
sent, which may repeat the effect of a skipped one. --dry-run shows what each run
would send and skip. A run that is not blocked is a conflict (exit code 4).

A run that was blocked because its workers died gets one more attempt. Each worker
tries one such run at a time.`,
		Example: `  leasehold run continue 01a22fc4-1dcf-706b-967d-6e75ee0e4e1d --reason "the new field is optional"
  leasehold run continue --workflow order --dry-run`,
		Args: exactArgs("RUN"),
		RunE: func(cmd *cobra.Command, args []string) error {
			one := func(ctx context.Context, l ledger, args []string) error { return e.continueRun(ctx, l, args[0], *r) }
			if r.DryRun {
				return e.withLedger(one)(cmd, args)
			}
			return e.withReason(one)(cmd, args)
		},
	}
	e.withBulk(cmd, r)
	cmd.Flags().BoolVar(&r.RepeatEffects, "repeat-effects", false, "also send a call that repeats a skipped effect under another tool's name")
	return cmd
}

func (e *env) continueRun(ctx context.Context, l ledger, runOrTask string, r store.BulkRequest) error {
	id, err := resolveRun(ctx, l, runOrTask)
	if err != nil {
		return err
	}
	run, err := l.GetRun(ctx, id)
	switch {
	case err != nil:
		return err
	case run.Blocked == nil:
		return conflictError{fmt.Errorf("run %s is not blocked", id)}
	case r.DryRun:
		return e.printBulk([]store.BulkItem{{
			RunID: id, TaskID: run.TaskID, Workflow: run.Workflow, CreatedAt: run.CreatedAt, Outcome: "matched",
			Blocked: run.Blocked, BlockedDetail: run.BlockedDetail,
		}})
	case r.RepeatEffects:
		err = l.ContinueRunWithRepeat(ctx, id, *run.Blocked, e.by())
	default:
		err = l.ContinueRun(ctx, id, *run.Blocked, e.by())
	}
	if err != nil {
		return err
	}
	e.say("the run continues although %s", run.Blocked)
	return e.print(map[string]string{"run_id": id.String(), "status": "running"}, nil, [][]string{{id.String(), "running"}})
}
