package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/taskspec"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// scheduleLedger is the part of ledger that manages schedules.
type scheduleLedger interface {
	CreateSchedule(ctx context.Context, n store.NewSchedule, by store.Actor) error
	UpdateSchedule(ctx context.Context, u store.ScheduleUpdate, by store.Actor) error
	TriggerSchedule(ctx context.Context, name, key string, by store.Actor) (store.TriggeredTask, error)
	ListSchedules(ctx context.Context, p store.Page) ([]store.ScheduleView, error)
	GetSchedule(ctx context.Context, name string) (store.ScheduleView, error)
	PauseSchedule(ctx context.Context, name string, by store.Actor) error
	ResumeSchedule(ctx context.Context, name string, by store.Actor) error
	DeleteSchedule(ctx context.Context, name string, by store.Actor) error
}

func (e *env) scheduleCommand() *cobra.Command {
	return group("schedule", "Create tasks on a cron schedule", e.scheduleCreate(), e.scheduleUpdate(), e.scheduleTrigger(), e.scheduleList(), e.scheduleShow(),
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
name is a conflict (exit code 4). With --replace, it updates the schedule.`,
		Example: `  leasehold schedule create nightly --cron "30 2 * * *" --time-zone Europe/Berlin -f task.yaml
  leasehold schedule create sync --cron "@every 2s" --overlap skip -f task.yaml --replace`,
		Args: exactArgs("NAME"),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			n.Name = args[0]
			if err := e.readTemplate(file, &n); err != nil {
				return usageError{err}
			}
			if err := l.CreateSchedule(ctx, n, e.by()); err != nil {
				return scheduleError(err)
			}
			return e.showSchedule(ctx, l, args)
		}),
	}
	flags := cmd.Flags()
	flags.StringVarP(&file, "file", "f", "", "YAML or JSON file with one task (- for standard input)")
	flags.StringVar(&n.Cron, "cron", "", `cron expression, such as "30 2 * * *", "@daily" or "@every 2s"`)
	flags.StringVar(&n.TimeZone, "time-zone", "UTC", "IANA time zone of the expression")
	n.Overlap, n.CatchUp = store.OverlapAllow, store.CatchUpLatest
	addSchedulePolicies(flags, &n.Overlap, &n.CatchUp, &n.Jitter)
	flags.BoolVar(&n.Replace, "replace", false, "update an existing schedule to this definition, including the defaults of omitted flags")
	return cmd
}

func addSchedulePolicies(flags *pflag.FlagSet, overlap *store.Overlap, catchUp *store.CatchUp, jitter *time.Duration) {
	flags.DurationVar(jitter, "jitter", 0, "delay every tick by one offset below this, from a hash of the name")
	addChoice(flags, overlap, "overlap", "if the previous task is unfinished", store.OverlapAllow, store.OverlapSkip, store.OverlapWait)
	addChoice(flags, catchUp, "catch-up", "missed ticks to fire after an outage", store.CatchUpLatest, store.CatchUpAll, store.CatchUpNone)
}

// scheduleError turns an error about a schedule's name or task template into a usage error that names the
// field. Otherwise the message would name the field as a flag, which does not exist.
func scheduleError(err error) error {
	if field, ok := errors.AsType[*protocol.FieldError](err); ok && (field.Field == "name" || strings.HasPrefix(field.Field, "task.")) {
		return usageError{errors.New(field.Error())}
	}
	return err
}

func (e *env) scheduleUpdate() *cobra.Command {
	var (
		u      store.ScheduleUpdate
		jitter time.Duration
		file   string
	)
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Change a schedule in place",
		Long: `Change the parts of a schedule that the flags name. FILE replaces the whole task
template. The pause, the counters and due ticks are kept. A new expression or
time zone applies to the time after the update.`,
		Example: `  leasehold schedule update nightly -f task.yaml --reason "add the new region"
  leasehold schedule update nightly --cron "0 3 * * *" --overlap skip`,
		Args: exactArgs("NAME"), ValidArgsFunction: e.offer(scheduleNames, 1),
	}
	flags := cmd.Flags()
	cmd.RunE = e.withLedger(func(ctx context.Context, l ledger, args []string) error {
		u.Name = args[0]
		// An unset shell variable must not pass as "keep the stored value".
		for _, name := range []string{"file", "cron", "time-zone", "overlap", "catch-up"} {
			if f := flags.Lookup(name); f.Changed && f.Value.String() == "" {
				return usageError{fmt.Errorf("--%s must not be empty", name)}
			}
		}
		if flags.Changed("jitter") {
			u.Jitter = &jitter
		}
		if file != "" {
			var n store.NewSchedule
			if err := e.readTemplate(file, &n); err != nil {
				return usageError{err}
			}
			u.Task, u.Deadline, u.Delay = &n.Task, n.Deadline, n.Delay
		}
		if err := l.UpdateSchedule(ctx, u, e.by()); err != nil {
			return scheduleError(err)
		}
		return e.showSchedule(ctx, l, args)
	})
	flags.StringVarP(&file, "file", "f", "", "YAML or JSON file with one task (- for standard input)")
	flags.StringVar(&u.Cron, "cron", "", `cron expression, such as "30 2 * * *", "@daily" or "@every 2s"`)
	flags.StringVar(&u.TimeZone, "time-zone", "", "IANA time zone of the expression")
	addSchedulePolicies(flags, &u.Overlap, &u.CatchUp, &jitter)
	return cmd
}

func (e *env) scheduleTrigger() *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use:   "trigger NAME",
		Short: "Create a schedule's task now",
		Long: `Create the task schedule/NAME/trigger/KEY from the schedule's template, also while
the schedule is paused. Ticks are unaffected. Repeating a key creates nothing.

With the overlap policy skip or wait, no task is created while the schedule's
last one is unfinished (exit code 4).`,
		Example: `  leasehold schedule trigger nightly --reason "the warehouse is back"
  leasehold schedule trigger nightly --key release-42`,
		Args: exactArgs("NAME"), ValidArgsFunction: e.offer(scheduleNames, 1),
		RunE: e.withLedger(func(ctx context.Context, l ledger, args []string) error {
			key = cmp.Or(key, strings.ToLower(rand.Text()))
			task, err := l.TriggerSchedule(ctx, args[0], key, e.by())
			if errors.Is(err, protocol.ErrOutcomeUnknown) {
				return fmt.Errorf("%w; it is safe to repeat the command with --key %s", err, key)
			}
			if err != nil {
				return err
			}
			outcome := map[bool]string{true: "existed", false: "created"}[task.Existed]
			return e.print(task, []string{"task", "outcome"}, [][]string{{string(task.TaskID), outcome}})
		}),
	}
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("key") && key == "" { // such as an unset variable in a script
			return usageError{errors.New("--key must not be empty")}
		}
		return nil
	}
	cmd.Flags().StringVar(&key, "key", "", "identifies the request, so that a script can repeat it (default: random)")
	return cmd
}

// lastStatus describes a schedule's last task, which may have been purged.
func lastStatus(task protocol.TaskID, status protocol.RunStatus) string {
	if task != "" && status == "" {
		return "purged"
	}
	return string(status)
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
				rows[i] = []string{v.Name, v.State, v.Cron, v.TimeZone, v.Workflow, stampOf(v.NextDue()), lastStatus(v.LastTaskID, v.LastStatus)}
				if v.Warning != "" {
					e.say("warning: %s: %s", v.Name, v.Warning)
				}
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
	if v.WorkerWarning != "" {
		e.say("warning: %s", v.WorkerWarning)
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
		{"owner", v.Owner},
		{"error", v.Error},
		{"warning", v.Warning},
		{"cron", v.Cron + " (" + v.TimeZone + ")"},
		{"jitter", control.DescribeJitter(v)},
		{"next tick", stampOf(v.NextDue())},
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
		{"last status", lastStatus(v.LastTaskID, v.LastStatus)},
		{"last trigger", string(v.TriggeredTaskID)},
		{"trigger status", lastStatus(v.TriggeredTaskID, v.TriggeredStatus)},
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
