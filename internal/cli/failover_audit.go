package cli

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// The verdicts of an audit.
const (
	auditOrphan      = "orphan"      // the effect exists, but the ledger has no such operation
	auditUnrecorded  = "unrecorded"  // the effect exists, but the ledger does not record it
	auditHappened    = "happened"    // the operation is held, and its effect exists
	auditCompare     = "compare"     // an effect has the operation's id, but may be that of another request
	auditNotListed   = "not listed"  // the operation is held, and its effect is not listed
	auditUnauditable = "unauditable" // the tool cannot list, at least with this configuration

	auditNotFound = "not found"          // the operation is held, and the tool's query does not find it
	auditPossible = "may have happened"  // the operation is held, and only an operator can look it up
	auditUndo     = "may be undone"      // the operation's undo can be neither listed nor queried
	auditSignal   = "may be signalled"   // the task waits for a signal
	auditSuccess  = "may have succeeded" // the task has timed out since the loss
	auditLagging  = "catching up"        // a release leaves the task out
)

// difference is a disagreement between the ledger and a remote service.
type difference struct {
	Tool      string               `json:"tool"`
	Verdict   string               `json:"verdict"`
	Operation protocol.OperationID `json:"operation_id,omitempty"`
	Status    string               `json:"status,omitempty"` // in the ledger
	RemoteID  string               `json:"remote_id,omitempty"`
	At        string               `json:"at,omitempty"` // by the remote clock
	Detail    string               `json:"detail,omitempty"`
	Task      protocol.TaskID      `json:"task_id,omitempty"` // the root of its family, if that has survived
	// Apply is what --apply does, or has done.
	Apply []string `json:"apply,omitempty"`

	effect    *tools.Effect // nil unless the remote service has it
	accounted bool          // it needs no row, as when another operation has recorded the effect
	// held is set once the held operation has been looked up, and pending if that must be repeated.
	held, pending bool
	// again is when this audit repeats the query, or zero.
	again time.Time
}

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
  may have succeeded the task has timed out since, but had more time before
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
			a.setPeriod(since, cmd.Flags().Changed("since"))
			err = a.run(ctx, wait)
		}
		return errors.Join(err, reg.Close())
	})
	cmd.Flags().DurationVar(&since, "since", 24*time.Hour, "how far back to list remote records; the default grows to cover an acknowledged loss")
	cmd.Flags().DurationVar(&wait, "wait", 3*time.Second, "with --apply, how long to wait for runs that make no progress in catching up")
	cmd.Flags().BoolVar(&apply, "apply", false, "record what the lists and queries prove")
	return cmd
}

// remotes builds the configured tools, with their credentials.
func (e *env) remotes() (*tools.Registry, error) {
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

// auditor is one execution of "failover audit".
type auditor struct {
	env *env
	st  *control.Service
	cfg *config.Config
	reg *tools.Registry
	// senders describes each configured tool to the database.
	senders map[string]rules.Sender
	sealer  *datapolicy.Requests
	// applyAs is nil in a dry run.
	applyAs  *store.Actor
	progress dbquery.Progress
	since    time.Time

	found []*difference
	// byCall has the first finding of each call.
	byCall map[auditedCall]*difference
	// listed has the tools whose whole list was read.
	listed map[string]bool
	// unanswered counts each tool's queries that have failed in a row.
	unanswered map[string]int
	// failed has the errors of tools. They do not end the audit of the others.
	failed error
}

type auditedCall struct {
	tool string
	id   protocol.OperationID
}

func (e *env) newAuditor(ctx context.Context, st *control.Service, reg *tools.Registry, apply bool) (*auditor, error) {
	cfg, err := e.load("")
	if err != nil {
		return nil, err
	}
	a := &auditor{env: e, st: st, cfg: cfg, byCall: map[auditedCall]*difference{}, listed: map[string]bool{}, unanswered: map[string]int{}}
	if apply {
		a.applyAs = new(e.by())
	}
	guards, lacksKeys := cfg.Guards(ctx, e.program.KMS...)
	if lacksKeys != nil {
		e.say("warning: calls with encrypted fields cannot be looked up: %v", lacksKeys)
	}
	capabilities := map[string]tools.Capabilities{}
	for _, t := range cfg.Tools {
		tool, _ := reg.Get(t.Name)
		capabilities[t.Name] = tool.Capabilities
		if t.Data != nil && lacksKeys != nil {
			if field, _ := t.Data.Encrypts(); field != "" {
				delete(guards, t.Name)
			}
		}
	}
	a.reg = reg.Guarded(guards)
	report, err := cfg.Report(ctx, config.RoleDispatcher, capabilities, e.program.Tools)
	if err != nil {
		return nil, err
	}
	a.senders = report.Senders
	if a.sealer, err = cfg.Sealer(ctx); err != nil {
		return nil, err
	}
	a.progress, err = st.RecoveryProgress(ctx)
	return a, err
}

// setPeriod makes the lists cover the lost period, unless the operator has chosen another.
func (a *auditor) setPeriod(since time.Duration, chosen bool) {
	const clockMargin = 10 * time.Minute
	a.since = time.Now().Add(-since)
	if start := a.progress.Since.Add(-clockMargin); a.progress.Unfinished && !chosen && start.Before(a.since) {
		a.since = time.Unix(max(start.Unix(), 0), 0)
	}
}

func (a *auditor) run(ctx context.Context, wait time.Duration) error {
	// Lists come first: an undo in one of them must stop a query's find from completing its run.
	a.readLists(ctx)
	err := a.judgeListed(ctx)
	if err == nil && a.progress.Unfinished {
		err = a.followHeldCalls(ctx, wait)
	}
	found := []*difference{}
	var rows [][]string
	for _, d := range a.found {
		if !d.accounted {
			found = append(found, d)
			rows = append(rows, []string{cmp.Or(string(d.Operation), "-"), d.Tool, d.Verdict, d.Status, d.RemoteID, d.At, d.Detail, string(d.Task), strings.Join(d.Apply, ", ")})
		}
	}
	header := []string{"operation", "tool", "verdict", "ledger", "remote id", "at", "detail", "task", "apply"}
	e := a.env
	if err := errors.Join(err, a.failed, e.print(found, header, rows)); err != nil {
		e.say("the audit is incomplete: correct the error, and repeat it")
		return err
	}
	a.sayRemedies()
	e.sayStepAfter(ctx, a.st, a.applyAs != nil)
	return nil
}

// sayRemedies says once what the findings of each verdict ask of the operator.
func (a *auditor) sayRemedies() {
	const resolve = "leasehold operation resolve ID --happened --remote-id REMOTE --result JSON --reason WHY"
	const rejected = "the release sends these. If one was rejected and its workflow went on, deny it, so that the next audit shows what followed"
	for _, remedy := range []struct{ verdict, text string }{
		{auditPossible, `look for each request ("leasehold operation show ID") at its service, also if its tool has a key. If it took effect: ` + resolve},
		{auditNotListed, rejected},
		{auditNotFound, rejected},
		{auditUndo, "look for this undo at its service. If it is there, first record the task's calls that have happened, and audit again. If this row stays, cancel the task"},
		{auditSuccess, "look for the task's later steps at the services before you retry it, or approve its undo"},
		{auditSignal, "if the task got this signal in the lost period, send it again now; after the release, its next calls would be repeated"},
	} {
		if slices.ContainsFunc(a.found, func(d *difference) bool { return d.Verdict == remedy.verdict && !d.accounted }) {
			a.env.say("%s: %s", remedy.verdict, remedy.text)
		}
	}
}
