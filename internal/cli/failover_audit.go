package cli

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/failover/audit"
	"github.com/leasehold/leasehold/pkg/tools"
)

const defaultAuditPeriod = 24 * time.Hour

func (e *env) failoverAudit() *cobra.Command {
	var since, wait time.Duration
	var apply bool
	cmd := &cobra.Command{
		Use: "audit", Short: "Compare remote services' records with recorded operations", Example: `  leasehold failover audit
  leasehold failover audit --apply --wait 1m --reason "restored from the backup"`,
		Args: noArgs,
		Long: `Compare remote services' records with recorded operations after a restore or a
failover with data loss. It reads each tool's list, and looks up held calls by
their tool's query. It needs the tools' credentials and the data keys. Without
--apply it is a dry run.

  orphan             executed remotely, but missing from the database
  unrecorded         executed remotely, but not recorded as succeeded
  happened           held, but already executed remotely
  compare            an effect has this id, but the workflow or model may have
                     used it for another request: compare the two
  not listed         held, and not in the tool's list
  not found          held, and not found by the tool's query
  may have happened  held, and not looked up: look for it at the service
  may be undone      this effect's undo can be neither listed nor queried
  may have succeeded the task has failed since, after a timeout, race or failed step
  may be signalled   the task waits for a signal that may have been lost
  catching up        a release would leave this task out
  unauditable        the tool has no list or is not configured here

After "leasehold failover acknowledge", --apply does what the last column says:

  record        mark the operation succeeded, with the result that was found
  keep          store the effect, and hold its task's calls until an operation
                accounts for it; record it when the same call is made again
  stop repeats  give the effect its once_within intent back

It then follows the runs, and looks up their next calls too.

Exits with code 1 if a listing or a query fails.`,
	}
	cmd.RunE = e.withControl(func(ctx context.Context, st *control.Service, _ []string) error {
		if since <= 0 {
			return usageError{errors.New("--since must be positive")}
		}
		if wait < 0 {
			return usageError{errors.New("--wait must not be negative")}
		}
		if apply && e.reason == "" {
			return usageError{errors.New("--reason must be given with --apply")}
		}
		reg, err := e.remotes()
		if err != nil {
			return err
		}
		if len(reg.Names()) == 0 {
			e.say("no tool is configured, so there is nothing to compare")
		}
		a, err := e.newAuditor(ctx, st, reg, apply)
		if err == nil {
			a.SetPeriod(since, cmd.Flags().Changed("since"))
			err = e.runAudit(ctx, a, wait)
		}
		if err == nil {
			e.sayNextStep(ctx, st)
		}
		return errors.Join(err, reg.Close())
	})
	cmd.Flags().DurationVar(&since, "since", defaultAuditPeriod, "how far back to list remote records; the default grows to cover an acknowledged loss")
	cmd.Flags().DurationVar(&wait, "wait", 3*time.Second, "with --apply, how long to wait for runs that make no progress in catching up")
	cmd.Flags().BoolVar(&apply, "apply", false, "record what the lists and queries prove")
	return cmd
}

// auditsInJob reports whether this is the Helm chart's console pod, where audits must run in a separate Job. The pod
// lacks the tools' environment variables, so a Go tool could query the wrong service and report that an effect is absent.
func auditsInJob() bool { return os.Getenv("_LEASEHOLD_AUDIT_IN_JOB") != "" }

// remotes builds the configured tools, with their credentials.
func (e *env) remotes() (*tools.Registry, error) {
	if auditsInJob() {
		return nil, usageError{errors.New("this pod lacks the tools' credentials: give the same flags to deploy/k8s/recover.sh or deploy/k8s/audit.sh")}
	}
	cfg, err := e.load("")
	if err != nil {
		return nil, err
	}
	reg, err := config.BuildRegistry(cfg, e.program.Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, usageError{err}
	}
	return reg, nil
}

func (e *env) newAuditor(ctx context.Context, st *control.Service, reg *tools.Registry, apply bool) (*audit.Auditor, error) {
	cfg, err := e.load("")
	if err != nil {
		return nil, err
	}
	o := audit.Options{
		Control: st, Config: cfg, Registry: reg, Factories: e.program.Tools, KMS: e.program.KMS,
		LacksKeys: func(err error) { e.say("warning: calls with encrypted fields cannot be looked up: %v", err) },
	}
	if apply {
		o.ApplyAs = new(e.by())
	}
	return audit.New(ctx, o)
}

// runAudit prints the findings, and what they ask of the operator.
func (e *env) runAudit(ctx context.Context, a *audit.Auditor, wait time.Duration) error {
	found, err := a.Run(ctx, wait)
	var rows [][]string
	for _, d := range found {
		if e.table() && d.IsWait() {
			continue // the table omits tasks that only wait for a signal; audit.Remedies counts them
		}
		rows = append(rows, []string{cmp.Or(string(d.Operation), "-"), d.Tool, d.Verdict, d.Status, d.RemoteID, d.At, d.Detail, string(d.Task), strings.Join(d.Apply, ", ")})
	}
	header := []string{"operation", "tool", "verdict", "ledger", "remote id", "at", "detail", "task", "apply"}
	if err := errors.Join(err, e.print(found, header, rows)); err != nil {
		e.say("the audit is incomplete: correct the error, and repeat it")
		return err
	}
	for _, remedy := range audit.Remedies(found) {
		e.say("%s", remedy)
	}
	return nil
}
