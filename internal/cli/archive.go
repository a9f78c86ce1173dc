package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) archiveCommand() *cobra.Command {
	return group("archive", "Archive, export and purge finished tasks",
		e.archiveRun(), e.archivePurge(), e.archiveStatus(), e.archiveCheck(), e.archiveShow(), e.archiveExport(), e.archiveVerify())
}

// retention returns the configured rules, or a single rule if after is set.
func (e *env) retention(after time.Duration) (*config.Config, store.Retention, error) {
	cfg, err := e.load(config.RoleOperator)
	if err != nil {
		return nil, nil, err
	}
	if after > 0 {
		return cfg, store.Retention{{After: after}}, nil
	}
	rules, err := app.Retention(cfg)
	return cfg, rules, err
}

func (e *env) archiveRun() *cobra.Command {
	var after time.Duration
	cmd := &cobra.Command{
		Use:   "run [--after DURATION]",
		Short: "Archive tasks that are past their retention period",
		Long: `Archive tasks that are past their retention period. Reconcilers also do this
automatically.

Each task moves with its runs, steps, operations, evidence and compensation
tasks. A continue-as-new chain moves run by run, even while it is live. The
command uses small transactions and is safe to interrupt and repeat. It skips a
task that raises an error, and then exits with code 4.

Unfinished tasks are never archived. "leasehold archive show" explains why a
task is kept; docs/operations/retention.md has the rules.`,
		Example: `  leasehold archive run
  leasehold archive run --after 720h`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("after") && after < time.Hour {
				return usageError{fmt.Errorf("--after must be at least 1h, not %s", after)}
			}
			cfg, rules, err := e.retention(after)
			if err != nil {
				return err
			}
			if !rules.Ends() {
				return usageError{fmt.Errorf("no retention period is configured for archiving: set after in retention.rules, or use --after")}
			}
			return e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
				return e.archivePass(ctx, st, cfg.Retention, rules)
			})(cmd, args)
		},
	}
	cmd.Flags().DurationVar(&after, "after", 0, "archive tasks that finished at least this long ago, 1h or more (overrides retention.rules)")
	return cmd
}

func (e *env) archivePass(ctx context.Context, st *control.Service, pace config.Retention, rules store.Retention) error {
	var (
		moved store.Archived
		from  protocol.RunID
	)
	status := newProgress(e.Err)
	defer status.clear()
	for {
		step, next, err := st.ArchiveTasks(ctx, from, pace.Batch, rules, e.actor)
		if err != nil {
			return fmt.Errorf("after %d tasks: %w", moved.Tasks, err)
		}
		moved.Add(step)
		from = next
		if from.IsZero() {
			break
		}
		status.show("Archived %d tasks and %d runs", moved.Tasks, moved.Runs)
		if !loops.Sleep(ctx, pace.Pause) {
			return fmt.Errorf("after %d tasks: %w", moved.Tasks, ctx.Err())
		}
	}
	status.clear()
	return errors.Join(e.printPairs(moved, []pair{
		{"tasks", strconv.Itoa(moved.Tasks)},
		{"runs", strconv.Itoa(moved.Runs)},
		{"rows", strconv.FormatInt(moved.Entries, 10)},
	}), skippedTasks(moved.Failed))
}

// skippedTasks is the error of a pass that has skipped n tasks, or nil.
func skippedTasks(n int) error {
	if n == 0 {
		return nil
	}
	return fmt.Errorf("%w: %d task(s) raised an error and were skipped; `leasehold archive status` shows the last", protocol.ErrConflict, n)
}

func (e *env) archiveStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the retention rules, and the size and growth of the database", Example: `  leasehold archive status`,
		Args: noArgs,
		RunE: e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
			cfg, rules, err := e.retention(0)
			if err != nil {
				return err
			}
			state, err := st.ArchiveState(ctx)
			if err != nil {
				return err
			}
			pairs := []pair{
				{"archived tasks", strconv.FormatInt(state.Tasks, 10)},
				{"first archived", stampOf(state.Oldest)},
				{"last archived", stampOf(state.Newest)},
				{"bytes of the archive", strconv.FormatInt(state.Bytes, 10)},
				{"bytes of the live tables", strconv.FormatInt(state.LiveBytes, 10)},
			}
			for _, rule := range cfg.Retention.Rules {
				pairs = append(pairs, pair{"rule", rule})
			}
			if !rules.Ends() && !rules.Purges() {
				pairs = append(pairs, pair{"rule", "everything stays where it is"})
			}
			growth := "not known yet"
			if state.BytesPerDay != nil {
				growth = strconv.FormatInt(*state.BytesPerDay, 10)
			}
			pairs = append(pairs, pair{"bytes in total", strconv.FormatInt(state.TotalBytes, 10)}, pair{"bytes per day", growth},
				pair{"exported through", stampOf(state.ExportedThrough)}, pair{"skipped after an error", strconv.FormatInt(state.Failed, 10)},
				pair{"last error", state.LastFailure})
			return e.printPairs(struct {
				store.ArchiveState
				Rules []string `json:"rules"`
			}{state, cfg.Retention.Rules}, pairs)
		}),
	}
}

// checkedAtOnce bounds the archived tasks of one query.
const checkedAtOnce = 50

// archiveChecked is the output of `archive check`.
type archiveChecked struct {
	Checked int                  `json:"checked"`
	Faults  []store.ArchiveFault `json:"faults"`
}

// checkAll adds the results of all pages of check to found.
func checkAll[ID protocol.TaskID | protocol.RunID](
	ctx context.Context, check func(context.Context, ID, int) (int, ID, []store.ArchiveFault, error), found *archiveChecked,
) error {
	var after ID
	for {
		n, last, faults, err := check(ctx, after, checkedAtOnce)
		found.Checked, found.Faults, after = found.Checked+n, append(found.Faults, faults...), last
		if err != nil || n < checkedAtOnce {
			return err
		}
	}
}

func (e *env) archiveCheck() *cobra.Command {
	return &cobra.Command{
		Use:   "check",
		Short: "Verify archived tasks against their digests",
		Long: `Verify all archived tasks against their digests. Run this after a restore.

Lists tasks with missing or changed rows, and exits with code 4 if there are
any.`,
		Example: `  leasehold archive check`,
		Args:    noArgs,
		RunE: e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
			found := archiveChecked{Faults: []store.ArchiveFault{}}
			if err := errors.Join(checkAll(ctx, st.CheckArchive, &found), checkAll(ctx, st.CheckArchivedRuns, &found)); err != nil {
				return fmt.Errorf("after %d tasks: %w", found.Checked, err)
			}
			pairs := []pair{{"checked", strconv.Itoa(found.Checked)}}
			for _, f := range found.Faults {
				pairs = append(pairs, pair{string(f.TaskID), f.Fault})
			}
			if err := e.printPairs(found, pairs); err != nil {
				return err
			}
			if n := len(found.Faults); n > 0 {
				return fmt.Errorf("%w: %d archived task(s) do not match their digests", protocol.ErrConflict, n)
			}
			return nil
		}),
	}
}

func (e *env) archiveShow() *cobra.Command {
	return &cobra.Command{
		Use: "show {RUN | TASK}", Short: "Show whether a run is archived, and why it is not archived or purged", Example: `  leasehold archive show 01a22fc4-1dcf-706b-967d-6e75ee0e4e1d`,
		Args: exactArgs("RUN"),
		RunE: e.withControl(func(ctx context.Context, st *control.Service, args []string) error {
			id, err := resolveRun(ctx, st, args[0])
			if err != nil {
				return err
			}
			_, rules, err := e.retention(0)
			if err != nil {
				return err
			}
			place, err := st.RunArchivePlace(ctx, id, rules)
			if err != nil {
				return err
			}
			return e.printPairs(struct {
				RunID protocol.RunID `json:"run_id"`
				store.ArchivePlace
			}{id, place}, []pair{
				{"run", id.String()},
				{"task", string(place.TaskID)},
				{"archived", stampOf(place.ArchivedAt)},
				{"digest", place.Digest},
				{"kept because", place.KeptBecause},
				{"not purged because", place.NotPurgedBecause},
			})
		}),
	}
}
