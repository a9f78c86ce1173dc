package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/tool/rules"
)

func (e *env) toolDismiss() *cobra.Command {
	var (
		q   rules.Dismissal
		all bool
	)
	cmd := &cobra.Command{
		Use:   "dismiss (--tool TOOL | --all | PROCESS) --reason TEXT",
		Short: "End the rules that stopped processes have reported",
		Long: `Drop the reports of stopped processes for one tool, or all of them, as after a
rollback. The command first lists each rule that ends. A report that keeps a
tool's stored intents usable stays, unless --change-intents is given: a call
from before that change no longer stops its repeat.

With PROCESS, it drops all reports of that process until it restarts, even if it
is running. That form confirms any change of intents, so use --dry-run first.`,
		Example: `  leasehold tool dismiss --tool payments --dry-run
  leasehold tool dismiss --tool payments --reason "a console had the wrong file"`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case all && q.Tool != "", len(args) > 0 && (all || q.Tool != "" || args[0] == ""), len(args) == 0 && !all && q.Tool == "":
				return usageError{errors.New("exactly one of --tool, --all and PROCESS must be given")}
			case len(args) > 0:
				q.Process = args[0]
				return exactArgs("PROCESS")(cmd, args)
			}
			return nil
		},
		RunE: e.withControl(func(ctx context.Context, st *control.Service, _ []string) error { return e.dismiss(ctx, st, q) }),
	}
	cmd.Flags().StringVar(&q.Tool, "tool", "", "drop the stopped processes' reports of this tool")
	cmd.Flags().BoolVar(&all, "all", false, "drop all reports of stopped processes")
	cmd.Flags().BoolVar(&q.ChangeIntents, "change-intents", false, "also confirm a change of how intents are computed")
	cmd.Flags().BoolVar(&q.DryRun, "dry-run", false, "only list what would end")
	return cmd
}

func (e *env) dismiss(ctx context.Context, st *control.Service, q rules.Dismissal) error {
	if err := control.CheckReason(e.by()); err != nil && !q.DryRun {
		return err
	}
	preview := q
	preview.DryRun = true
	done, err := st.DismissReports(ctx, preview, e.by())
	if err != nil {
		return err
	}
	for _, rule := range done.Ends() {
		e.say("this ends: %s", rule)
	}
	if len(done.Ends()) == 0 {
		e.say("no rule in force ends; a process that crashed counts as running for 45 seconds")
	}
	for _, tool := range done.Kept {
		e.say("%s: reports are kept, because earlier calls could be repeated without them; --change-intents confirms that", tool)
	}
	subject := cmp.Or(q.Process, q.Tool, "all")
	if q.DryRun {
		lists := map[string][]string{"ends": append([]string{}, done.Ends()...), "kept": append([]string{}, done.Kept...)} // not null in JSON
		return e.print(lists, nil, [][]string{{subject, "unchanged"}})
	}
	if _, err := st.DismissReports(ctx, q, e.by()); err != nil {
		return err
	}
	return e.print(map[string]string{"dismissed": subject}, nil, [][]string{{subject, "dismissed"}})
}
