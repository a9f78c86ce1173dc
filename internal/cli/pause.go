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
	return group("queue", "List, pause and resume queues", e.queueList(), e.queuePause(), e.queueResume())
}

func (e *env) queueList() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List active and paused queues",
		Long: `List queues that have waiting or executing runs, or are paused. Counts stop at
10,000.`,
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
				if q.NoWorker {
					e.say("warning: no worker serves queue %s", q.Queue)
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
		Use:   "pause QUEUE --reason TEXT",
		Short: "Stop workers from taking runs of a queue",
		Long: `Stop workers from taking runs of a queue. Executing runs continue until they
finish, park or lose their worker. Prepared operations are still sent.

Deadlines still apply, but waiting uses no attempts. Pausing a paused queue
updates only the actor and the reason.`,
		Example: `  leasehold queue pause bulk --reason "the warehouse is moving"`,
		Args:    exactArgs("QUEUE"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			since, err := st.PauseQueue(ctx, args[0], e.by())
			if err != nil {
				return err
			}
			list, err := st.ListQueues(ctx)
			if err != nil {
				e.say("paused, but cannot count its runs: %v", err)
			} else if i := slices.IndexFunc(list, func(q store.QueueView) bool { return q.Queue == args[0] }); i < 0 || list[i].Ready+list[i].Later+list[i].Leases == 0 {
				e.say("paused, but the queue is empty; check the name (`leasehold queue list`)")
			}
			return e.print(map[string]any{"queue": args[0], "paused_since": since}, nil, [][]string{{args[0], "paused since " + stamp(since)}})
		}),
	}
}

func (e *env) queueResume() *cobra.Command {
	return &cobra.Command{
		Use:     "resume QUEUE --reason TEXT",
		Short:   "Resume a paused queue",
		Long:    `Resume a paused queue. A queue that is not paused is left unchanged.`,
		Example: `  leasehold queue resume bulk --reason "the warehouse has moved"`,
		Args:    exactArgs("QUEUE"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			return e.resume("queue", args[0], func() error { return st.ResumeQueue(ctx, args[0], e.by()) })
		}),
	}
}

// longestPause limits a tool's pause, so that a forgotten pause ends.
const longestPause = 30 * 24 * time.Hour

func (e *env) toolPause() *cobra.Command {
	var lasts time.Duration
	cmd := &cobra.Command{
		Use:   "pause TOOL [--for DURATION] --reason TEXT",
		Short: "Stop new sends to a tool",
		Long: `Stop sends and resends to a tool for up to 30 days, the default. Its operations
stay prepared. Calls in flight finish, and unknown operations are still queried.

Pausing a paused tool replaces the end time. A pattern such as 'fs.*' pauses
all tools that it matches.`,
		Example: `  leasehold tool pause pay --for 2h --reason "their status page is red"`,
		Args:    exactArgs("TOOL"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			until, err := st.HoldTool(ctx, store.ToolHold{Tool: args[0], For: lasts, Actor: e.by()})
			if err != nil {
				return err
			}
			if cfg, err := e.load(""); err == nil && !e.lacksTools() && !isConfigured(cfg, args[0]) {
				e.say("paused, but the tool is not in this configuration; check the name (`leasehold tool list`)")
			}
			return e.print(map[string]any{"tool": args[0], "paused_until": until}, nil, [][]string{{args[0], "paused until " + stamp(until)}})
		}),
	}
	cmd.Flags().DurationVar(&lasts, "for", longestPause, "duration, at most 30d")
	return cmd
}

// isConfigured reports whether a tool is configured, or a pattern matches one.
func isConfigured(cfg *config.Config, name string) bool {
	_, ok := cfg.Tool(name)
	return ok || slices.ContainsFunc(cfg.Tools, func(t config.Tool) bool { return protocol.ToolPattern(t.Name) == name })
}

func (e *env) toolResume() *cobra.Command {
	return &cobra.Command{
		Use:   "resume TOOL --reason TEXT",
		Short: "Resume a paused tool",
		Long: `Resume a tool that an operator or a dispatcher paused. A dispatcher pauses it
again if it is still unreachable. A tool that is not paused is left unchanged.`,
		Example: `  leasehold tool resume pay --reason "their status page is green"`,
		Args:    exactArgs("TOOL"),
		RunE: e.withReason(func(ctx context.Context, st ledger, args []string) error {
			return e.resume("tool", args[0], func() error { return st.ReleaseTool(ctx, args[0], e.by()) })
		}),
	}
}

// resume ends a pause. It succeeds if there was none.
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
