package cli

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/failover/audit"
)

func (e *env) failoverRelease() *cobra.Command {
	var tool string
	var all, despite bool
	cmd := &cobra.Command{
		Use: "release (--tool TOOL | --all) --reason REASON", Short: "Release operations held after a failover", Example: `  leasehold failover release --tool TOOL --reason "compared with their statement"`,
		Args: noArgs,
		Long: `State that the lost history has sent none of the held operations. Unlike
"leasehold failover answer", this does not show them first. A call whose tool has
a lookup is still looked up before it is sent, unless --despite-audit is given.

--tool covers one tool's present and future calls, and --all every tool's. An
operation that needs approval still needs it. A task with an audited effect that
no operation accounts for stays held: see "leasehold failover questions".

It leaves out, and lists, the tasks that are still catching up: those that are
runnable, have an open call that is not held, or have a held call that is newer
than the last applied audit. Audit and release again for those.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		switch {
		case e.reason == "":
			return usageError{errors.New("--reason must be given")}
		case all == (tool != ""):
			return usageError{errors.New("exactly one of --tool and --all must be given")}
		}
		done, err := st.ReleaseCaughtUp(ctx, tool, despite, e.by())
		if err != nil {
			return err
		}
		e.nameHeld(ctx, st)
		for _, l := range done.LeftOut {
			e.say("left out task %s: %s", l.Task, audit.LagAdvice(l))
		}
		if done.Lagging > 0 {
			e.say("%d tasks are still catching up, and their further calls are held", done.Lagging)
		}
		defer e.sayNextStep(ctx, st)
		return e.printPairs(struct {
			Released int64 `json:"released"`
			LeftOut  int64 `json:"left_out,omitempty"`
		}{done.Operations, done.Lagging}, []pair{{"released", strconv.FormatInt(done.Operations, 10)}, {"left out", nonzero(int(done.Lagging))}})
	})
	cmd.Flags().StringVar(&tool, "tool", "", "release only this tool's operations")
	cmd.Flags().BoolVar(&all, "all", false, "release all held operations and stop holding new ones")
	cmd.Flags().BoolVar(&despite, "despite-audit", false, "also drop audited effects that no operation accounts for, cover calls that the audit could not look up or that may still be running, and end the lookups; calls may be repeated")
	return cmd
}
