package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// stuckFlags are the flags with which run list selects stuck runs.
type stuckFlags struct {
	set   *pflag.FlagSet
	all   bool
	cause store.CauseKind
}

func (f *stuckFlags) add(set *pflag.FlagSet) {
	f.set = set
	set.BoolVar(&f.all, "stuck", false, "only runs that are not moving, by cause; --limit applies to each cause")
	addChoice(set, &f.cause, "cause", "only stuck runs with this cause", causes.Kinds()...)
}

func (f *stuckFlags) given() bool { return f.all || f.set.Changed("cause") }

// listStuck prints the stuck runs by cause.
func (e *env) listStuck(ctx context.Context, l ledger, flags stuckFlags, filter store.RunQuery, p pageFlags) error {
	for _, name := range []string{"status", "task", "label", "since", "before", "cursor"} {
		if flags.set.Changed(name) {
			return usageError{fmt.Errorf("--%s cannot be used with --stuck or --cause", name)}
		}
	}
	page, err := control.ParsePage(p.limit, time.Time{}, "")
	if err != nil {
		return err
	}
	q := store.StuckQuery{Cause: flags.cause, Workflow: filter.Workflow, Queue: filter.Queue, Limit: page.Limit}
	if filter.Tenant != "" {
		q.Tenants = []string{filter.Tenant}
	}
	if p.all {
		q.Limit = 1000
	}
	stuck, err := l.StuckRuns(ctx, q)
	if err != nil {
		return err
	}
	runs := []store.RunView{}
	for _, g := range stuck.Groups {
		runs = append(runs, g.Runs...)
		if g.Count > len(g.Runs) {
			e.say("%s: %d of %d runs are listed; --all lists up to 1,000", causes.Title(g.Cause), len(g.Runs), g.Count)
		}
	}
	if stuck.Partial {
		e.say("there are too many live runs to examine all; narrow them with --workflow, --queue or --tenant")
	}
	return e.printRuns(runs, false)
}

// printRuns prints a list of runs. A table's first column is the task, or the run if all runs belong to one task.
func (e *env) printRuns(list []store.RunView, oneTask bool) error {
	rows := make([][]string, len(list))
	if !e.table() {
		// Scripts read these columns by position.
		for i, r := range list {
			cause := cmp.Or(r.Cause, &store.Cause{Summary: r.Error})
			rows[i] = []string{
				r.RunID.String(), string(r.TaskID), string(r.Status), strconv.FormatInt(int64(r.Revision), 10),
				strconv.FormatInt(int64(r.Epoch), 10), r.Why, stamp(r.CreatedAt), string(cause.Kind), cause.Summary,
			}
		}
		return e.print(list, []string{"run", "task", "status", "revision", "epoch", "activity", "created", "cause", "detail"}, rows)
	}
	header, tasks := []string{"task", "status", "cause", "duration"}, map[protocol.TaskID]bool{}
	for i, r := range list {
		rows[i], tasks[r.TaskID] = []string{string(r.TaskID), string(r.Status), activityOf(r), durationOf(r), r.RunID.String()}, true
	}
	switch {
	case oneTask:
		header[0] = "run"
		for i, row := range rows {
			rows[i] = slices.Concat(row[4:], row[1:4])
		}
	case len(tasks) == len(list): // each task has one run in the list, so the run column is not needed
		for i := range rows {
			rows[i] = rows[i][:len(header)]
		}
	default:
		// The end of a run's id tells the runs of one task apart. `run list --task` has the whole id.
		header = append(header, "run")
		for _, row := range rows {
			row[4] = "…" + row[4][len(row[4])-4:]
		}
	}
	return e.print(list, header, rows)
}

// activityOf says why a run is stuck or has failed, or else what it is doing.
func activityOf(r store.RunView) string {
	if r.Cause != nil {
		return r.Cause.Summary
	}
	return cmp.Or(r.Error, r.Why)
}

// durationOf returns how long a run took, or has taken so far.
func durationOf(r store.RunView) string {
	d := time.Since(r.CreatedAt)
	if r.FinishedAt != nil {
		d = r.FinishedAt.Sub(r.CreatedAt)
	}
	if d < time.Second {
		return max(0, d).Round(time.Millisecond).String()
	}
	return d.Truncate(time.Second).String()
}

// adviceOf returns a cause's advice with the command that shows its subject.
func adviceOf(c *store.Cause) string {
	switch {
	case c.OperationID != "":
		return c.Advice + "\nleasehold operation show " + string(c.OperationID)
	case c.RunID != nil:
		return c.Advice + "\nleasehold run show " + c.RunID.String()
	case c.HolderRunID != nil:
		return c.Advice + "\nleasehold run show " + c.HolderRunID.String()
	}
	return c.Advice
}
