// Package audit compares the records of remote services with the ledger, after a restore or a failover that lost
// commits. It reads each tool's list of effects, and looks up the held calls with their tool's query.
//
// It sends no tool call. It never fails an operation, even if it does not find the operation's effect.
package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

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

	auditNotFound   = "not found"          // the operation is held, and the tool's query does not find it
	MayHaveHappened = "may have happened"  // the operation is held, and only an operator can look it up
	auditUndo       = "may be undone"      // the operation's undo can be neither listed nor queried
	auditSignal     = "may be signalled"   // the task waits for a signal
	auditSuccess    = "may have succeeded" // the task has failed since the loss, after a timeout, race or failed step
	auditLagging    = "catching up"        // "failover release" leaves the task out: it may still repeat lost steps
)

// Difference is a disagreement between the ledger and a remote service.
type Difference struct {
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
	accounted bool          // the report omits it, as when another operation has recorded the effect
	// held is set once this audit has looked up the held operation. pending is set if the lookup was inconclusive and must be
	// repeated.
	held, pending bool
	// lacksIntent is set for an effect of a tool with once_within whose intent the list does not give.
	lacksIntent bool
	// again is when this audit repeats the query, or zero.
	again time.Time
}

// Options has what an audit needs.
type Options struct {
	Control *control.Service
	Config  *config.Config
	// Registry has the configured tools, with their credentials. Factories and KMS are those of the program.
	Registry  *tools.Registry
	Factories []tools.Factory
	KMS       []datapolicy.KMS
	// ApplyAs is nil in a dry run.
	ApplyAs *store.Actor
	// LacksKeys is told why calls with encrypted fields cannot be looked up.
	LacksKeys func(error)
}

// Auditor is one audit.
type Auditor struct {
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
	// began is a time before any tool's list of effects was read.
	began time.Time

	found []*Difference
	// byCall has the first finding of each call.
	byCall map[auditedCall]*Difference
	// listed has the tools whose whole list was read.
	listed map[string]bool
	// unanswered counts each tool's queries that have failed in a row.
	unanswered map[string]int
	// failed has the errors of tools. They do not end the audit of the others.
	failed error
	// failedLookups has the errors of the queries for held calls.
	failedLookups error
}

// ErrLookups is wrapped by the error of an audit in which only queries for held calls have failed. Reconcilers repeat those
// queries, and a call becomes a question if they keep failing.
var ErrLookups = errors.New("lookups have failed")

type auditedCall struct {
	tool string
	id   protocol.OperationID
}

// New prepares an audit.
func New(ctx context.Context, o Options) (*Auditor, error) {
	cfg := o.Config
	reg := o.Registry
	a := &Auditor{
		st: o.Control, cfg: cfg, applyAs: o.ApplyAs, began: time.Now(),
		byCall: map[auditedCall]*Difference{}, listed: map[string]bool{}, unanswered: map[string]int{},
	}
	guards, lacksKeys := cfg.Guards(ctx, o.KMS...)
	if lacksKeys != nil {
		o.LacksKeys(lacksKeys)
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
	report, err := cfg.Report(ctx, config.RoleDispatcher, capabilities, o.Factories)
	if err != nil {
		return nil, err
	}
	a.senders = report.Senders
	if a.sealer, err = cfg.Sealer(ctx); err != nil {
		return nil, err
	}
	a.progress, err = a.st.RecoveryProgress(ctx)
	return a, err
}

// SetPeriod makes the audit list the effects from the duration since ago until now. chosen says that the operator has
// set that duration. If chosen is false and a recovery is unfinished, the period is extended to cover the lost history.
func (a *Auditor) SetPeriod(since time.Duration, chosen bool) {
	const clockMargin = 10 * time.Minute
	a.since = time.Now().Add(-since)
	if start := a.progress.Since.Add(-clockMargin); a.progress.Unfinished && !chosen && start.Before(a.since) {
		a.since = time.Unix(max(start.Unix(), 0), 0)
	}
}

// Run returns the findings. If it also returns an error, they are incomplete. Unless this is a dry run, recording an effect
// lets its run register further calls. Run looks those up too, until no run has made progress for the duration wait.
func (a *Auditor) Run(ctx context.Context, wait time.Duration) ([]*Difference, error) {
	// Read the lists before any query. If a list shows that a run's effects were undone, the database must know that
	// before a query finds the run's last call. Recording that call would let the run succeed.
	a.readLists(ctx)
	err := a.judgeListed(ctx)
	if err == nil && a.progress.Unfinished {
		err = a.followHeldCalls(ctx, wait)
	}
	found := slices.DeleteFunc(append([]*Difference{}, a.found...), func(d *Difference) bool { return d.accounted })
	if err == nil && a.failed == nil && a.failedLookups != nil {
		return found, fmt.Errorf("%w: %w", ErrLookups, a.failedLookups)
	}
	return found, errors.Join(err, a.failed, a.failedLookups)
}
