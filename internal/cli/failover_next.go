package cli

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/failover/contract"
)

// The commands of docs/operations/failover.md and restore.md.
const (
	nextStatus      = "leasehold failover status"
	nextAcknowledge = "leasehold failover acknowledge --fenced --reason 'the primary was replaced'"
	nextRecover     = "leasehold failover acknowledge --fenced --no-dispatch --reason 'the primary was lost'"
	nextRestore     = "leasehold failover acknowledge --fenced --no-dispatch --reason 'restored from a backup'"
	nextAudit       = "leasehold failover audit --apply --wait 1m --reason 'found at the services'"
	nextOpen        = "leasehold failover open --reason 'lost decisions are repeated'"
	nextRelease     = "leasehold failover release --all --reason 'compared with the services'"
)

// failoverStep is what an operator does next. Either part may be empty.
type failoverStep struct{ first, command string }

func (e *env) sayNextStep(ctx context.Context, st *control.Service) { e.sayStepAfter(ctx, st, false) }

// sayStepAfter ends a failover command, which may be a complete, applied audit. Only that advises a release,
// because it has just shown what the release covers. The command has succeeded, so this does not fail.
func (e *env) sayStepAfter(ctx context.Context, st *control.Service, audit bool) {
	s, _, unread := e.failoverState(ctx, st)
	progress, err := st.RecoveryProgress(ctx)
	step := nextFailoverStep(s, progress, audit)
	if err := errors.Join(unread, err); err != nil {
		step = failoverStep{"correct this error: " + err.Error(), nextStatus}
	}
	if step.first != "" {
		e.say("first: %s", step.first)
	}
	if step.command == "" {
		e.say("no further step is needed")
		return
	}
	e.say("next: %s", step.command)
}

func nextFailoverStep(s failoverState, p dbquery.Progress, afterAudit bool) failoverStep {
	const fence = "make sure that the old primary cannot accept writes"
	c := s.Contract
	switch {
	case c.Standby:
		return failoverStep{"connect to the primary, or fence it and promote this server", nextStatus}
	case c.Stuck:
		return failoverStep{"attach a synchronous standby, or clear synchronous_standby_names", nextStatus}
	case s.Loss != nil && s.Loss.Verdict != contract.LossNone && c.Live.System != c.Known.System:
		return failoverStep{"restart the processes that ran before the restore, make sure that none uses the original database, " +
			"and wait until their calls in flight have ended", nextRestore}
	case s.Water != nil && s.Water.Incarnation > c.Incarnation && c.Difference == "":
		return failoverStep{"point every DSN at the database that has replaced this one. Acknowledge here only if there is none", nextStatus}
	case c.State == "closed" && c.Difference == "":
		return failoverStep{`let the standby catch up, fence this server and promote the standby; "failover open" calls that off`, nextStatus}
	case s.Loss != nil && s.Loss.Verdict == contract.LossNone:
		return failoverStep{fence, nextAcknowledge}
	case s.Loss != nil:
		return failoverStep{fence + ", and wait until its calls in flight have ended", nextRecover}
	case p.Unfinished && !p.Audited:
		return failoverStep{"if you marked operations as compensated in the lost period, do that again", nextAudit}
	case c.State != "open" && p.Unfinished:
		return failoverStep{"repeat the signals, amendments, retries, cancellations and denials of the lost period", nextOpen}
	case c.State != "open":
		return failoverStep{"", nextOpen}
	case p.Unfinished && afterAudit:
		return failoverStep{"do what each finding says; the release sends every held call above that is not known to have happened", nextRelease}
	case p.Unfinished:
		return failoverStep{"", nextAudit}
	case s.Broken != "":
		return failoverStep{"correct this: " + s.Broken, nextStatus}
	}
	return failoverStep{}
}
