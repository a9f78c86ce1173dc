package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type purgeFlags struct {
	after                 time.Duration
	task                  string
	dryRun, requireExport bool
}

func (e *env) archivePurge() *cobra.Command {
	var f purgeFlags
	cmd := &cobra.Command{
		Use:   "purge [--after DURATION | --task ID --reason WHY]",
		Short: "Permanently delete old finished tasks, or one task",
		Long: `Delete finished tasks with their runs, requests, results and evidence, whether
they are archived or not. This cannot be undone; try --dry-run first.

Without flags, it applies purge_after of retention.rules, as reconcilers do.
--after replaces all rules with one for every task. --task erases one task and
its descendants at once, whatever its age.

A purged task keeps its id and outcome, so submitting it again repeats no effect.
Open work is never deleted. "leasehold archive show" explains why a task is kept.

The command is safe to interrupt and repeat. It skips a task that raises an
error, and then exits with code 4.`,
		Example: `  leasehold archive purge --after 2160h --dry-run
  leasehold archive purge --after 2160h --require-export
  leasehold archive purge --task order-1 --reason "deletion request 17"`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			given := cmd.Flags().Changed
			switch {
			case given("task") && (given("after") || f.requireExport):
				return usageError{errors.New("--task cannot be combined with --after or --require-export")}
			case given("task") && f.task == "":
				return usageError{errors.New("--task must not be empty")}
			case given("task") && !f.dryRun && e.by().Reason == "":
				return usageError{errors.New("--task needs --reason")}
			case given("after") && f.after < time.Hour:
				return usageError{fmt.Errorf("--after must be at least 1h, not %s", f.after)}
			}
			if f.task != "" {
				return e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
					done, err := st.EraseTask(ctx, protocol.TaskID(f.task), f.dryRun, e.by())
					if err != nil {
						return err
					}
					return e.printPurged(done, f.dryRun)
				})(cmd, args)
			}
			p, pace, err := e.purgeOf(f)
			if err != nil {
				return err
			}
			return e.withControl(func(ctx context.Context, st *control.Service, _ []string) error { return e.purge(ctx, st, p, pace) })(cmd, args)
		},
	}
	cmd.Flags().DurationVar(&f.after, "after", 0, "purge tasks that finished at least this long ago, 1h or more (overrides retention.rules)")
	cmd.Flags().BoolVar(&f.requireExport, "require-export", false, `purge only what "archive verify --record" has covered`)
	cmd.Flags().StringVar(&f.task, "task", "", "erase this finished task and its descendants now")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "count what would be deleted, and delete nothing")
	return cmd
}

// purgeOf combines the flags with the configuration. pace is the pause between transactions.
func (e *env) purgeOf(f purgeFlags) (p store.Purge, pace time.Duration, err error) {
	cfg, rules, err := e.retention(0)
	if err != nil {
		return p, 0, err
	}
	if f.after > 0 {
		// Overriding the ages must not drop the configured wait for an export by accident.
		export := slices.ContainsFunc(rules, func(r store.RetentionRule) bool { return r.RequireExport })
		rules = store.Retention{{PurgeAfter: f.after, RequireExport: export}}
	}
	if !rules.Purges() {
		return p, 0, usageError{errors.New("no purge is configured: set purge_after in retention.rules, or use --after or --task")}
	}
	for i := range rules {
		rules[i].RequireExport = rules[i].RequireExport || f.requireExport
	}
	return store.Purge{
		Rules: rules, ForgetAfter: cfg.Retention.ForgetAfter, Batch: cfg.Retention.Batch, DryRun: f.dryRun,
		Actor: store.Actor{Name: e.actor, Reason: cmp.Or(e.by().Reason, "their retention is over")},
	}, cfg.Retention.Pause, nil
}

// reportEvery is the interval of progress lines when standard error is not a terminal.
const reportEvery = 10 * time.Second

func (e *env) purge(ctx context.Context, st *control.Service, p store.Purge, pace time.Duration) error {
	status, reported := newProgress(e.Err), time.Now()
	tty, _ := terminal(e.Err)
	line := "Purged %d tasks and %d runs so far"
	if p.DryRun {
		line, pace = "Found %d tasks and %d runs so far", 0
	}
	p.Step = func(done store.Purged) error {
		status.show(line, done.Tasks, done.Runs)
		if !tty && time.Since(reported) >= reportEvery {
			reported = time.Now()
			e.say(line, done.Tasks, done.Runs)
		}
		loops.Sleep(ctx, pace)
		return ctx.Err()
	}
	done, err := st.Purge(ctx, p)
	status.clear()
	if err != nil {
		return fmt.Errorf("after %d tasks: %w", done.Tasks, err)
	}
	return errors.Join(e.printPurged(store.Erased{Purged: done}, p.DryRun), skippedTasks(done.Failed))
}

func (e *env) printPurged(done store.Erased, dryRun bool) error {
	if dryRun {
		e.say("Dry run: nothing was deleted.")
	}
	for _, task := range done.CopiedTo {
		e.say("Task %q keeps a copy of a result, because it repeated an intent. Erase it too to delete that.", task)
	}
	return e.printPairs(struct {
		store.Erased
		DryRun bool `json:"dry_run"`
	}{done, dryRun}, []pair{
		{"tasks", strconv.Itoa(done.Tasks)},
		{"runs", strconv.Itoa(done.Runs)},
		{"audit entries", strconv.Itoa(done.AuditEntries)},
		{"forgotten", strconv.Itoa(done.Forgotten)},
	})
}
