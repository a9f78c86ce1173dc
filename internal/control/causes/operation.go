package causes

import (
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func operationCause(f dbquery.RunFacts, o dbquery.OperationFacts) *store.Cause {
	cause := func(kind store.CauseKind, summary, advice string) *store.Cause {
		return newCause(kind, o.Since, summary, advice)
	}
	const retried = "Check the tool's service and configuration. The call is sent once the error is gone."
	unknown := o.Status == protocol.OperationUnknown
	_, windowDisputed := findRule(o.Rules, "once_within")
	switch {
	case o.ApprovalMayBeLost:
		return lostApprovalCause(f, o)
	case o.Hold == vocab.HoldLookup && f.Gate == "open" && !o.NeedsApproval:
		return lookupCause(f, o)
	case o.Misfit:
		return cause(store.CauseLimit, "call to "+o.Tool+" does not fit a new input_schema",
			"The call is sent if that schema is withdrawn. Otherwise amend the request (leasehold operation amend)"+orCancel(f))
	case o.Hold == vocab.HoldRepeat && windowDisputed:
		return cause(store.CauseLimit, "call to "+o.Tool+" waits as a repeat until the processes agree on once_within",
			"The call is sent if that rule ends, and stopped if all processes get it.")
	case o.Hold != "" && !vocab.HoldOf(o.Hold).Cause.Delayed:
		return holdCause(f, o, o.Hold)
	case o.NeedsApproval: // its approval has expired
		return holdCause(f, o, vocab.HoldApproval)
	case unknown && o.Attention != "":
		return cause(store.CauseReview, "call to "+o.Tool+" needs manual review: "+o.Attention+endingOf(o), reviewAdvice(f, o)+endingAdvice(o))
	case o.Resumable != nil && o.Resumable.InProgress && o.Resumable.Running: // a pause does not stop an attempt
		return stallCause(f, o)
	case o.Pause.ByOperator && o.Pause.Until.After(f.Now):
		return cause(store.CausePaused, "tool "+o.Tool+" is paused by "+o.Pause.Reason, "Resume the tool, or wait for the end of its pause.")
	case f.Gate == "open" && o.Resumable != nil && o.Resumable.Queued:
		return cause(store.CauseLimit, "call to "+o.Tool+" waits for a free slot in a reconciler",
			"It goes on when another call of the tool ends. To run more at once, raise the tool's slots or add reconcilers.")
	case f.Gate == "open" && !o.DueAt.IsZero() && f.Now.Sub(later(o.DueAt, o.Pause.Until)) >= patience:
		return newCause(store.CauseNoReconciler, later(o.DueAt, o.Pause.Until), "no reconciler has checked the call to "+o.Tool,
			"Check that a reconciler runs, has this tool and keeps up."+leftOut)
	case unknown && f.Gate == "open" && (o.Ended == endedWithMisfit || o.Ended == endedWithUnmatchedRule):
		return cause(store.CauseRetrying, "call to "+o.Tool+" is not sent"+endingOf(o), "The call is checked again after each backoff."+endingAdvice(o))
	case unknown && f.Gate == "open" && isBusy(o):
		return cause(store.CauseLimit, "call to "+o.Tool+" waits because its resource is busy",
			"Only this call waits, and no action is needed. It is resent until the resource is free.")
	case unknown && f.Gate == "open" && o.Describes == "" && isRefusedAlone(o):
		return cause(store.CauseRetrying, resendSummary(o), resendAdvice(f, o))
	case o.Resumable != nil && o.Resumable.InProgress && f.Gate == "open":
		return nil
	case o.Status == protocol.OperationDispatching, unknown && o.Basis == vocab.BasisInProgress && f.Now.Sub(o.Since) < longJob:
		return nil
	case unknown && o.Basis == vocab.BasisInProgress:
		return cause(store.CauseNoProgress, "call to "+o.Tool+" has been in progress for "+age(f.Now, o.Since),
			"Check the job at the remote service"+orCancel(f))
	case f.Gate != "open":
		return cause(store.CausePaused, "the gate stops calls to "+o.Tool, "leasehold failover status shows how to open the gate.")
	case unknown && (o.Basis == vocab.BasisNotSent || o.Basis == vocab.BasisNotExecuted):
		return cause(store.CauseToolDown, "tool "+o.Tool+" is unavailable", retried+" To end its backoff, run leasehold tool resume.")
	case o.Resumable != nil && o.Resumable.Failures >= maxFailures:
		return failingCause(f, o)
	case unknown && o.Describes != "":
		return cause(store.CauseToolDown, "the server of "+o.Describes+" does not list its tools", retried)
	case unknown && endingOf(o) != "":
		return cause(store.CauseLostResponse, "outcome of the call to "+o.Tool+" is unknown"+endingOf(o),
			"The reconciler queries the tool or resends the call."+endingAdvice(o))
	case unknown:
		return cause(store.CauseLostResponse, "outcome of the call to "+o.Tool+" is unknown",
			"The reconciler queries the tool or resends the call, and asks for a review if neither can settle it. If this lasts, check that the tool and a reconciler are running.")
	case !o.Pause.ByOperator && o.Pause.Until.Add(probeTime).After(f.Now):
		return cause(store.CauseToolDown, strings.TrimSuffix("tool "+o.Tool+" is unavailable: "+o.Pause.Reason, ": "), retried)
	// Do not blame the tenant's rate limit if the call's resource is busy. The call stays marked as
	// throttled until the resource is free, even if its tenant is below the limit again.
	case o.LimitedBy != "" && o.Hold == "" && (o.LimitedBy != string(store.LimitTenantRate) || !o.ResourceBusy):
		return cause(store.CauseLimit, fmt.Sprintf("tool %s is at its limit (%s)", o.Tool, o.LimitedBy), "Wait, or raise the limit if the service allows it.")
	case f.Now.Sub(later(o.Since, o.Pause.Until)) < patience:
		return nil
	case o.Hold != "":
		return holdCause(f, o, o.Hold)
	case o.ResourceBusy: // like a repeat, it waits for an earlier call
		return holdCause(f, o, vocab.HoldRepeat)
	}
	return cause(store.CauseNoDispatcher, "no dispatcher has sent the call to "+o.Tool, "Start a dispatcher whose configuration has this tool and its data rules (see leasehold tool list)."+leftOut)
}

// leftOut ends the advice for a call that no process takes.
const leftOut = " Check that senders.only_tools or senders.except_tools does not leave the tool out everywhere."

// holdCause returns the cause that the table of holds gives for a reason.
func holdCause(f dbquery.RunFacts, o dbquery.OperationFacts, reason string) *store.Cause {
	text := vocab.HoldOf(reason).Cause
	c := newCause(store.CauseKind(text.Kind), o.Since, "call to "+o.Tool+" "+text.Summary, text.Advice)
	if text.OrCancel {
		c.Advice += orCancel(f)
	}
	if c.Kind == store.CauseApproval {
		c.AskedBy = AskedBy(f.Creators)
	}
	return c
}

// lookupCause covers a call that waits, after a failover or restore, for a reconciler to ask its service whether it was already sent.
func lookupCause(f dbquery.RunFacts, o dbquery.OperationFacts) *store.Cause {
	switch due := later(o.Since, o.LookupDueAt); {
	case f.Now.Sub(due) >= patience:
		return newCause(store.CauseNoReconciler, due, "no reconciler has looked up the call to "+o.Tool+", whose task has survived a restore or failover",
			"Start a reconciler of the newest release that has this tool and its data rules."+leftOut)
	case due.Sub(o.Since) >= patience:
		return holdCause(f, o, vocab.HoldLookup)
	}
	return nil
}

// cancelUndoes follows each advice to cancel a run.
const cancelUndoes = "Cancelling the run starts its undos, unless you keep its effects; `run cancel --dry-run` lists them."

// orCancel ends a sentence of advice. It offers no cancellation of an undo, which would leave the effect in place.
func orCancel(f dbquery.RunFacts) string {
	if f.Workflow == "compensation" {
		return "."
	}
	return ", or cancel the run. " + cancelUndoes
}

func reviewAdvice(f dbquery.RunFacts, o dbquery.OperationFacts) string {
	const resolve = "Find out at the remote service whether the call took effect. If it did, resolve the operation. If not, resend it, " +
		"because resolving it as failed can fail the run and start its undos."
	switch {
	case ResumableAdvice(o.Resumable) != "" && (o.Resumable.Crashing || o.Ended != endedWithBadResult):
		return ResumableAdvice(o.Resumable)
	case o.MissesRule:
		return "It is not resent until you decide. Run leasehold operation resend, or leasehold operation resolve --did-not-happen, which can fail the run and start its undos."
	case o.Ended == endedWithBadResult:
		return "The function has done its work. Mark the operation succeeded, and supply its result."
	case o.Ended == endedWithBug && o.ReadOnly:
		return "The read is still resent, and needs no decision."
	case o.Ended == endedWithBug:
		return "Find out at the remote service what the function did before its error. If the call took effect, resolve the operation. Otherwise resend it after the fix."
	case isRefusedAlone(o) && !o.DueAt.IsZero():
		return "It is still resent. " + resendAdvice(f, o) + " Resolving it as failed can fail the run and start its undos."
	}
	return resolve
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
