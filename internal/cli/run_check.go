package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/python/appconfig"
	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/store"
)

// errWouldBlock marks a check whose findings are printed.
var errWouldBlock = errors.New("would block")

func (e *env) runCheck() *cobra.Command {
	var (
		reference string
		filter    control.RunQuery
		q         control.CheckQuery
	)
	cmd := &cobra.Command{
		Use:   "check [--app MODULE:app]",
		Short: "Replay live runs against the code that you are about to deploy",
		Long: `Replay live runs against the workflows of a Python app, and those that are linked
into this program. No step runs, and nothing is sent or written, so the
auditor's login is enough. The app is imported with the python3 on the path,
and its tools are compared with the entries in --config.

Runs with the same finding form a group, with one of these verdicts:
  misfit            the runs would block or fail
  missing workflow  the code has no workflow of that name
  cannot tell       a new step or a wait hides the answer

The exit code is 4 for the first two. If several programs share the database,
check the workflows of each with --workflow. Built-in workflows are not checked,
and the values of encrypted fields are not compared.`,
		Example: `  leasehold run check --app shop:app
  ./my-leasehold run check --workflow order -o json`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case filter.Since < 0:
				return usageError{errors.New("--since must be above zero")}
			case reference == "" && cmd.Flags().Changed("app"):
				return usageError{errors.New("--app is empty: name a module and its App, such as shop:app")}
			}
			if err := e.rejectServer(cmd); err != nil {
				return err
			}
			q.RunFilter = filter.Filter()
			return e.check(cmd.Context(), reference, q)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&reference, "app", "", "a Python module and its leasehold.App, such as shop:app")
	addRunFilters(flags, &filter.RunQuery, []string{"live", "pending", "running"})
	flags.StringVar((*string)(&filter.TaskID), "task", "", "filter by task")
	flags.BoolVar(&q.Stuck, "stuck", false, "only runs that are not moving")
	addChoice(flags, &q.Cause, "cause", "only stuck runs with this cause", causes.Kinds()...)
	return cmd
}

// checkAddress is the preferred address of the app server that a check starts. It differs from the
// address of a worker's app, which may be running on this machine.
const checkAddress = "127.0.0.1:9123"

// checkConnections is the pool size of a check: one connection for each concurrent replay, and one to list the runs.
const checkConnections = runcheck.Concurrency + 1

func (e *env) check(ctx context.Context, reference string, q control.CheckQuery) error {
	st, err := e.openWith(ctx, store.Config{MaxConns: checkConnections, AppName: app.SessionName("cli")}, beforeUpgrade)
	if err != nil {
		return err
	}
	defer st.Close()
	var description appconfig.Description
	if e.served != nil {
		if reference != "" && reference != e.served.options.app {
			return usageError{errors.New("under serve exec, put --app before the command")}
		}
		reference = e.served.options.app
		description = e.served.app.Description
	} else if reference != "" {
		importing, cancel := context.WithTimeout(ctx, runcheck.StartTimeout)
		defer cancel()
		if description, err = describeApp(importing, reference); err != nil {
			return err
		}
	}
	line := newProgress(e.Err)
	q.Progress = func(runs int) { line.show("checking run %d", runs) }
	report, err := e.checkRuns(ctx, e.service(st), q, reference, description)
	line.clear()
	if err != nil {
		return err
	}
	if reference != "" {
		cfg, err := e.load(config.RoleOperator)
		if err != nil {
			return err
		}
		report.Entries = runcheck.CompareEntries(description, entriesOf(cfg))
	}
	if e.output == "json" {
		err = e.printJSON(report)
	} else {
		_, err = fmt.Fprintln(e.Out, textfmt.Escape(formatFindings(report)+summarizeCheck(report), "\n"))
	}
	if n := report.Blocking(); n > 0 && err == nil {
		return conflictError{fmt.Errorf("%d of %d runs %w", n, report.Checked, errWouldBlock)}
	}
	return err
}

func entriesOf(cfg *config.Config) (entries []runcheck.Entry) {
	for _, tool := range cfg.Tools {
		entries = append(entries, runcheck.Entry{Name: tool.Name, InputSchema: tool.InputSchema.JSON(), OfApp: appconfig.CallsApp(tool.Config)})
	}
	return entries
}

// checkRuns checks the runs of the Go workflows that are compiled into this program. If reference
// (MODULE:app) is not empty, it also checks those of that Python app.
func (e *env) checkRuns(
	ctx context.Context, service *control.Service, q control.CheckQuery, reference string, description appconfig.Description,
) (runcheck.Report, error) {
	code := runcheck.Code{Workflows: e.program.Workflows}
	if reference != "" {
		var ports childPorts
		defer ports.release()
		address, err := ports.reserveNear(ctx, checkAddress)
		if err != nil {
			return runcheck.Report{}, err
		}
		code.App = &runcheck.App{Workflows: description.Workflows, Address: address, Command: func(ctx context.Context, flags ...string) *exec.Cmd {
			cmd := pythonCommand(ctx, append([]string{"workflows", reference}, flags...)...)
			if e.served != nil {
				cmd.Env = e.served.environment.Workflows()
			}
			cmd.Env = append(cmd.Environ(), noBreakpoints)
			cmd.SysProcAttr = supervisor.ChildAttributes()
			return cmd
		}}
	}
	return service.CheckRuns(ctx, q, code)
}

// startCheck replays the live runs against the loaded code in the background, until stopCheck. It only prints its
// findings, and never refuses the code: a version that breaks some runs may be the rollback that other runs need.
func (d *devSession) startCheck(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var check sync.WaitGroup
	check.Go(func() {
		report, err := d.checkRuns(ctx, d.control, control.CheckQuery{}, d.options.app, d.app.Description)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			d.say("warning: the live runs were not checked: %v", err)
		case len(report.Groups) > 0:
			d.say("\n%s%s\nSee %s", formatFindings(report), summarizeCheck(report), changeGuide)
		}
	})
	d.stopCheck = func() {
		cancel()
		check.Wait()
	}
}

const changeGuide = "docs/guides/change-a-workflow.md"

// shownSamples is the number of a group's runs that are printed as text.
const shownSamples = 3

func formatFindings(report runcheck.Report) string {
	var b strings.Builder
	line := func(name, value string) {
		if value != "" {
			fmt.Fprintf(&b, "  %-10s %s\n", name, value)
		}
	}
	for _, g := range report.Groups {
		fmt.Fprintf(&b, "%s: %s of %s: %s\n", strings.ReplaceAll(string(g.Verdict), "_", " "), countRuns(g.Count), cmp.Or(g.Workflow, "any workflow"), g.Reason)
		line("recorded", g.Recorded)
		line("requested", g.Requested)
		line("fields", strings.Join(g.Fields, ", "))
		for _, run := range g.Runs[:min(len(g.Runs), shownSamples)] {
			line("task", fmt.Sprintf("%s (run %s)", run.TaskID, run.RunID))
			line("  error", run.Error)
			for _, effect := range run.Effects {
				line("  effect", effect.String())
			}
			if run.MoreEffects > 0 {
				line("  effect", fmt.Sprintf("and %d more", run.MoreEffects))
			}
		}
		b.WriteString("\n")
	}
	for _, entry := range report.Entries {
		fmt.Fprintf(&b, "tool %s: %s\n", entry.Tool, entry.Problem)
	}
	return b.String()
}

func summarizeCheck(report runcheck.Report) string {
	text := fmt.Sprintf("checked %s: %d fit, %d would block, %d cannot tell", countRuns(report.Checked), report.Fit, report.Blocking(),
		report.Checked-report.Fit-report.Blocking())
	if report.BuiltIn > 0 {
		text += fmt.Sprintf("; skipped %s of built-in workflows", countRuns(report.BuiltIn))
	}
	return text
}

func countRuns(n int) string {
	if n == 1 {
		return "1 run"
	}
	return fmt.Sprint(n, " runs")
}
