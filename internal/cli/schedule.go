package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/taskspec"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// scheduleLedger is the part of ledger that manages schedules.
type scheduleLedger interface {
	CreateSchedule(ctx context.Context, n store.NewSchedule, by store.Actor) error
	ListSchedules(ctx context.Context, p store.Page) ([]store.ScheduleView, error)
	GetSchedule(ctx context.Context, name string) (store.ScheduleView, error)
	PauseSchedule(ctx context.Context, name string, by store.Actor) error
	ResumeSchedule(ctx context.Context, name string, by store.Actor) error
	DeleteSchedule(ctx context.Context, name string, by store.Actor) error
}

func (e *env) scheduleCommand() *cobra.Command {
	return group("schedule", "Create tasks on a cron schedule", e.scheduleCreate(), e.scheduleList(), e.scheduleShow(),
		e.scheduleAction("pause", "paused", "Stop a schedule from creating tasks", ledger.PauseSchedule),
		e.scheduleAction("resume", "active", "Continue a paused schedule at its next future tick", ledger.ResumeSchedule),
		e.scheduleAction("delete", "deleted", "Delete a schedule and keep its tasks", ledger.DeleteSchedule))
}

func (e *env) scheduleCreate() *cobra.Command {
	var (
		n    store.NewSchedule
		file string
	)
	cmd := &cobra.Command{
		Use:   "create NAME --cron EXPR -f FILE",
		Short: "Create a schedule",
		Long: `Create the task in FILE at each tick of a cron expression. The task's id is
schedule/NAME/TICK; a task_id in the file is ignored. Write deadline and
available_at as durations, such as 10m.

Repeating a definition changes nothing. Another definition under an existing
name is a conflict (exit code 4).`,
		Example: `  leasehold schedule create nightly --cron "30 2 * * *" --time-zone Europe/Berlin -f task.yaml
  leasehold schedule create sync --cron "@every 2s" --overlap skip -f task.yaml`,
		Args: exactArgs("NAME"),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			n.Name = args[0]
			if err := e.readTemplate(file, &n); err != nil {
				return usageError{err}
			}
			err := l.CreateSchedule(ctx, n, e.by())
			if field, ok := errors.AsType[*protocol.FieldError](err); ok && (field.Field == "name" || strings.HasPrefix(field.Field, "task.")) {
				return usageError{errors.New(field.Error())} // these fields are not flags
			}
			if err != nil {
				return err
			}
			return e.showSchedule(ctx, l, args)
		}),
	}
	flags := cmd.Flags()
	flags.StringVarP(&file, "file", "f", "", "YAML or JSON file with one task (- for standard input)")
	flags.StringVar(&n.Cron, "cron", "", `cron expression, such as "30 2 * * *", "@daily" or "@every 2s"`)
	flags.StringVar(&n.TimeZone, "time-zone", "UTC", "IANA time zone of the expression")
	flags.StringVar((*string)(&n.Overlap), "overlap", string(store.OverlapAllow), "if the previous task is unfinished: allow, skip or wait")
	flags.StringVar((*string)(&n.CatchUp), "catch-up", string(store.CatchUpLatest), "missed ticks to fire after an outage: latest, all or none")
	return cmd
}

func (e *env) readTemplate(file string, n *store.NewSchedule) error {
	if file == "" {
		return errors.New("-f FILE must be given (- for standard input)")
	}
	text, err := e.readFile(file)
	if err != nil {
		return err
	}
	if file == "-" {
		file = stdinName
	}
	return taskspec.ReadTemplate(file, bytes.NewReader(text), n)
}

func (e *env) scheduleList() *cobra.Command {
	var page pageFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List schedules, newest first", Example: `  leasehold schedule list`, Args: noArgs,
		RunE: e.withLedger(func(ctx context.Context, l ledger, _ []string) error {
			list, err := readList(e, page, control.ScheduleCursor, func(p store.Page) ([]store.ScheduleView, error) { return l.ListSchedules(ctx, p) })
			if err != nil {
				return err
			}
			rows := make([][]string, len(list))
			for i, v := range list {
				rows[i] = []string{v.Name, v.State, v.Cron, v.TimeZone, v.Workflow, stampOf(v.NextTick), string(v.LastStatus)}
			}
			return e.print(list, []string{"schedule", "state", "cron", "time zone", "workflow", "next tick", "last task"}, rows)
		}),
	}
	page.add(cmd)
	return cmd
}

func (e *env) scheduleShow() *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Show a schedule; -o json includes its input", Example: `  leasehold schedule show nightly`,
		Args: exactArgs("NAME"), ValidArgsFunction: e.offer(scheduleNames, 1), RunE: e.withLedger(e.showSchedule),
	}
}

func (e *env) showSchedule(ctx context.Context, l ledger, args []string) error {
	v, err := l.GetSchedule(ctx, args[0])
	if err != nil {
		return err
	}
	after := func(ms int64) string {
		if ms == 0 {
			return ""
		}
		return fmt.Sprint(time.Duration(ms)*time.Millisecond, " after creation")
	}
	return e.printPairs(v, []pair{
		{"schedule", v.Name},
		{"state", v.State},
		{"error", v.Error},
		{"cron", v.Cron + " (" + v.TimeZone + ")"},
		{"next tick", stampOf(v.NextTick)},
		{"overlap", string(v.Overlap)},
		{"catch-up", string(v.CatchUp)},
		{"workflow", v.Workflow},
		{"queue", v.Queue},
		{"tenant", v.Tenant},
		{"labels", v.Labels.String()},
		{"concurrency", concurrencyKey(v.ConcurrencyKey, v.ConcurrencyLimit)},
		{"available", after(v.DelayMS)},
		{"deadline", after(v.DeadlineMS)},
		{"ticks", fmt.Sprintf("%d fired, %d skipped", v.Fired, v.Skipped)},
		{"last task", string(v.LastTaskID)},
		{"last status", string(v.LastStatus)},
	})
}

func (e *env) scheduleAction(verb, state, short string, act func(ledger, context.Context, string, store.Actor) error) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NAME", Short: short, Example: "  leasehold schedule " + verb + ` nightly --reason "ticket 4711"`,
		Args: exactArgs("NAME"), ValidArgsFunction: e.offer(scheduleNames, 1),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			if err := act(l, ctx, args[0], e.by()); err != nil {
				return err
			}
			return e.print(map[string]string{"name": args[0], "state": state}, nil, [][]string{{args[0], state}})
		}),
	}
}

func scheduleNames(ctx context.Context, e *env) ([]string, error) {
	return read(ctx, e, func(st *store.Store) ([]store.ScheduleView, error) {
		return st.ListSchedules(ctx, store.Page{Limit: newest})
	}, func(v store.ScheduleView) string { return v.Name + "\t" + v.Cron + ", " + v.State })
}
