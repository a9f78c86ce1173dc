package cli

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (e *env) queueCommand() *cobra.Command {
	return group("queue", "Look at the queues, pause one and go on with it", e.queueList(), e.queuePause(), e.queueResume())
}

func (e *env) queueList() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the queues that have runs, and those that are paused",
		Long: `List the queues that have a run which waits or is executed, and those that are
paused: since when, by whom and why. A queue that is empty and not paused is only a
name, and not listed. Counts stop at 10,000.`,
		Example: `  leasehold queue list`,
		Args:    noArgs,
		RunE: e.withLedger(func(ctx context.Context, st ledger, _ []string) error {
			list, err := st.ListQueues(ctx)
			if err != nil {
				return err
			}
			rows := make([][]string, 0, len(list))
			for _, q := range list {
				oldest, since, who := "", "no", ""
				if q.Ready > 0 {
					oldest = q.OldestReady.Round(time.Second).String()
				}
				if q.Pause != nil {
					since, who = stamp(q.Pause.Since), q.Pause.Actor+": "+q.Pause.Reason
				}
				rows = append(rows, []string{
					q.Queue, strconv.FormatInt(q.Ready, 10), oldest, strconv.FormatInt(q.Later, 10), strconv.FormatInt(q.Leases, 10), since, who,
				})
			}
			return e.print(list, []string{"queue", "ready", "oldest", "later", "leases", "paused since", "by"}, rows)
		}),
	}
}

func (e *env) queuePause() *cobra.Command {
	return &cobra.Command{
		Use:   "pause QUEUE --reason WHY",
		Short: "Have no worker take a run of a queue, until it is resumed",
		Long: `Have no worker take a run of a queue, until it is resumed. Runs that are executed
keep their leases, renew, commit and finish; one that parks, or whose worker is lost,
waits in the queue as all the others. What is sent to tools goes on.

Deadlines go on, too: a run whose deadline passes meanwhile is failed by the first
worker that takes it after the pause, without being executed. Attempts are not used up.

Pausing what is paused changes only who says why.`,
		Example: `  leasehold queue pause bulk --reason "the warehouse is moving"`,
		Args:    exactArgs("QUEUE"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			since, err := st.PauseQueue(ctx, args[0], e.by())
			if err != nil {
				return err
			}
			list, err := st.ListQueues(ctx)
			if err != nil {
				e.say("it is paused; whether it has runs is not known: %v", err)
			} else if i := slices.IndexFunc(list, func(q store.QueueView) bool { return q.Queue == args[0] }); i < 0 || list[i].Ready+list[i].Later+list[i].Leases == 0 {
				e.say("it is paused, and has no run now: is the name right? (`leasehold queue list`)")
			}
			return e.print(map[string]any{"queue": args[0], "paused_since": since}, nil, [][]string{{args[0], "paused since " + stamp(since)}})
		}),
	}
}

func (e *env) queueResume() *cobra.Command {
	return &cobra.Command{
		Use:     "resume QUEUE --reason WHY",
		Short:   "Go on with a queue that was paused",
		Long:    `Go on with a queue that was paused. Resuming one that is not paused changes nothing.`,
		Example: `  leasehold queue resume bulk --reason "the warehouse has moved"`,
		Args:    exactArgs("QUEUE"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			return e.resume("queue", args[0], func() error { return st.ResumeQueue(ctx, args[0], e.by()) })
		}),
	}
}

// longestPause of a tool; a pause that is forgotten ends by itself.
const longestPause = 30 * 24 * time.Hour

func (e *env) toolPause() *cobra.Command {
	var lasts time.Duration
	cmd := &cobra.Command{
		Use:   "pause TOOL [--for DURATION] --reason WHY",
		Short: "Have nothing new sent to a tool, until it is resumed or the time is over",
		Long: `Have nothing new sent to a tool, until it is resumed or the time is over: 30 days at
most, which is the default. Its operations stay prepared; those of other tools are
claimed as before. Calls that are under way end as they do, and their results count. A
doubt is still ended by asking the tool, and is not sent again before the pause is over.

Pausing what is paused sets the time anew, longer or shorter.`,
		Example: `  leasehold tool pause pay --for 2h --reason "their status page is red"`,
		Args:    exactArgs("TOOL"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			until, err := st.HoldTool(ctx, store.ToolHold{Tool: args[0], For: lasts, Actor: e.by()})
			if err != nil {
				return err
			}
			if cfg, err := e.load(""); err == nil && !slices.ContainsFunc(cfg.Tools, func(t config.Tool) bool { return t.Name == args[0] }) {
				e.say("it is paused, and this configuration has no such tool: is the name right? (`leasehold tool list`)")
			}
			return e.print(map[string]any{"tool": args[0], "paused_until": until}, nil, [][]string{{args[0], "paused until " + stamp(until)}})
		}),
	}
	cmd.Flags().DurationVar(&lasts, "for", longestPause, "for how long, at most 720h")
	return cmd
}

func (e *env) toolResume() *cobra.Command {
	return &cobra.Command{
		Use:   "resume TOOL --reason WHY",
		Short: "Go on with a tool that was paused, by whomever",
		Long: `Go on with a tool that was paused, by a person or by a dispatcher that could not
reach it; one that still cannot pauses it again. Resuming one that is not paused
changes nothing.`,
		Example: `  leasehold tool resume pay --reason "their status page is green"`,
		Args:    exactArgs("TOOL"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			return e.resume("tool", args[0], func() error { return st.ReleaseTool(ctx, args[0], e.by()) })
		}),
	}
}

// resume ends a pause. That there was none is what was wanted.
func (e *env) resume(noun, name string, end func() error) error {
	err := end()
	text := "resumed"
	if errors.Is(err, protocol.ErrNotAllowed) {
		text = "was not paused"
	} else if err != nil {
		return err
	}
	return e.print(map[string]any{noun: name, "resumed": err == nil}, nil, [][]string{{name, text}})
}
