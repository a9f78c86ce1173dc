package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/store"
)

const bulkHelp = `

With filters instead of an id, the command applies to all matching runs and needs
--reason. --dry-run only lists them. Progress goes to standard error. The exit
code is 4 if a run was skipped because its state does not allow the action.`

// withBulk lets a command that takes one id take filters instead. Its flags fill r.
func (e *env) withBulk(cmd *cobra.Command, r *store.BulkRequest) *cobra.Command {
	single, filters := pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	single.AddFlagSet(cmd.Flags())
	statuses := control.BulkStatuses(r.Action)
	addRunFilters(filters, &r.Filter, statuses)
	filters.Lookup("status").Usage += " (default: " + statuses[0] + ")"
	filters.BoolVar(&r.DryRun, "dry-run", false, "list what would happen, and change nothing")
	cmd.Flags().AddFlagSet(filters)
	cmd.Long += bulkHelp

	checkID, runOne := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		// Expect one id if no filter is given, or if an id comes with no filter flag but --dry-run.
		if given := len(givenFlags(filters)); given == 0 || given == 1 && r.DryRun && len(args) > 0 {
			return checkID(cmd, args)
		}
		return checkBulkFlags(args, givenFlags(filters), givenFlags(single))
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return runOne(cmd, args)
		}
		r.Actor = e.by()
		if err := control.CheckBulk(*r); err != nil {
			return err
		}
		return e.withLedger(func(ctx context.Context, l ledger, _ []string) error { return e.bulk(ctx, l, *r) })(cmd, args)
	}
	return cmd
}

func givenFlags(set *pflag.FlagSet) (given []*pflag.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			given = append(given, f)
		}
	})
	return given
}

func checkBulkFlags(args []string, filters, single []*pflag.Flag) error {
	if len(args) > 0 {
		return usageError{fmt.Errorf("--%s cannot be combined with an id", filters[0].Name)}
	}
	if len(single) > 0 {
		return usageError{fmt.Errorf("--%s cannot be combined with filters", single[0].Name)}
	}
	for _, f := range filters {
		// An unset shell variable must not widen the selection.
		if f.Name != "dry-run" && f.Value.String() == f.DefValue {
			return usageError{fmt.Errorf("--%s must not be empty or zero", f.Name)}
		}
	}
	return nil
}

// bulk applies r and prints a row for each run, also after an error.
func (e *env) bulk(ctx context.Context, l ledger, r store.BulkRequest) error {
	items, err := e.applyBatches(ctx, l, r)
	if err != nil && len(items) == 0 {
		return err
	}
	skipped := 0
	for _, item := range items {
		if item.Error != "" {
			skipped++
		}
	}
	err = errors.Join(err, e.printBulk(items))
	switch {
	case err != nil:
		return fmt.Errorf("stopped after %d run(s): %w", len(items), err)
	case skipped > 0:
		return conflictError{fmt.Errorf("%d of %d run(s) were skipped", skipped, len(items))}
	case r.DryRun || len(items) == 0:
		e.say("%d run(s) match; nothing was changed", len(items))
	}
	return nil
}

func (e *env) printBulk(items []store.BulkItem) error {
	rows := make([][]string, len(items))
	for i, item := range items {
		detail := runOf(item.NewRunID)
		if item.Blocked != nil {
			detail = causes.IfContinued(*item.Blocked, item.BlockedDetail)
		}
		if item.Undos > 0 {
			detail = fmt.Sprintf("starts %d undo(s)", item.Undos)
		}
		rows[i] = []string{item.RunID.String(), string(item.TaskID), item.Workflow, item.Outcome, cmp.Or(item.Error, detail)}
	}
	return e.print(items, []string{"run", "task", "workflow", "outcome", "detail"}, rows)
}

func (e *env) applyBatches(ctx context.Context, l ledger, r store.BulkRequest) ([]store.BulkItem, error) {
	items, total := []store.BulkItem{}, 0
	if !r.DryRun {
		preview, err := control.PreviewBulk(ctx, l.ApplyBulk, r, control.All)
		if err != nil || preview.Count == 0 {
			return items, err
		}
		total, r.Filter.After = preview.Count, preview.Start
	}
	for {
		batch, err := l.ApplyBulk(ctx, r)
		items, r.Filter.After = append(items, batch.Items...), batch.Next
		if !r.DryRun && len(batch.Items) > 0 {
			e.say("processed %d of %d run(s)", len(items), max(total, len(items)))
		}
		if err != nil || batch.Next.IsZero() {
			return items, err
		}
	}
}
