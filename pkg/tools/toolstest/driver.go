package toolstest

import (
	"log/slog"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/tool/usercall"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/tools"
)

// pause is the minimum time between rounds.
const pause = time.Second

// dispatch makes the first attempt, as a dispatcher does. It returns false if the operation is then
// unknown.
func (tr *trial) dispatch(late bool) (Final, bool) {
	tr.first = tr.now
	o := tr.call(late)
	switch o.Kind {
	case tools.Succeeded:
		return Succeeded, true
	case tools.Rejected:
		return Failed, true
	case tools.NotSent, tools.NotExecuted, tools.InProgress, tools.KeyConflict, tools.Absent, tools.Unknown:
	}
	if o.Ended == tools.EndedAmbiguously {
		return Person, true
	}
	tr.pass(max(o.RetryAfter, pause))
	return "", false
}

// call makes one attempt under a claim or grant that starts now.
func (tr *trial) call(late bool) tools.Outcome {
	tr.attempts++
	tr.overlapped = !tr.noneExecuted && tr.now.Before(tr.senderEnds.Add(tr.tool.Capabilities.MaxRequest()))
	tr.senderEnds = tr.now.Add(claimTTL)
	req := tr.req
	req.Attempt, req.FirstSentAt = tr.attempts, tr.first
	req.NoneExecuted = tr.attempts > 1 && tr.noneExecuted

	before := tr.remote.Arrivals(tr.id)
	o := tr.enter(late, req, usercall.Traced(tr.tool, slog.New(slog.DiscardHandler)))
	arrived := tr.remote.Arrivals(tr.id) - before
	switch {
	case late && arrived > 0:
		tr.violate("the request left although the right to send was over")
	case arrived > 1 && tr.order.Fault == ThrottledResend && (identified(tr.tool.Capabilities) || tr.tool.Capabilities.Repeatable) && o.Kind == tools.Unknown:
		// The HTTP client sent the request again by itself. That is tolerated here: the remote deduplicates it, and
		// usercall.Traced has made the outcome unknown.
		tr.arrivedBefore += arrived - 1
	case arrived > 1:
		tr.violate("one call sent %d requests", arrived)
	case arrived > 0 && o.Kind == tools.NotSent:
		tr.violate("said not_sent, and the request arrived")
	}
	allowed := []tools.Kind{
		tools.Succeeded, tools.Rejected, tools.NotSent, tools.NotExecuted,
		tools.InProgress, tools.KeyConflict, tools.Unknown,
	}
	if !slices.Contains(allowed, o.Kind) {
		tr.violate("a call must not come to %q", o.Kind)
		o.Kind = tools.Unknown
	}
	if (tr.order.Fault == ThrottleSeconds || tr.order.Fault == ThrottleDate) && tr.attempts == 1 &&
		o.Kind == tools.NotExecuted && o.RetryAfter < tr.order.For-time.Second {
		tr.violate("the remote asked for a delay of %s, and the adapter reported %s", tr.order.For, o.RetryAfter)
	}
	tr.learn(o)
	tr.basis = o.Kind
	tr.noneExecuted = tr.noneExecuted && (o.Kind == tools.NotSent || o.Kind == tools.NotExecuted)
	return o
}

func (tr *trial) query() tools.Outcome {
	tr.queries++
	req := tr.req
	req.Attempt, req.FirstSentAt = tr.attempts, tr.first
	arrivals, effects := tr.remote.Arrivals(tr.id), tr.remote.Effects(tr.id)
	// NewRegistry has checked that the adapter is a Querier.
	o := tr.enter(false, req, tr.tool.Adapter.(tools.Querier).Query)
	if tr.remote.Arrivals(tr.id) != arrivals || tr.remote.Effects(tr.id) != effects {
		tr.violate("a query was taken for a call, or had an effect")
	}
	allowed := []tools.Kind{
		tools.Succeeded, tools.Rejected, tools.InProgress, tools.KeyConflict, tools.Absent, tools.Unknown,
	}
	if !slices.Contains(allowed, o.Kind) {
		tr.violate("a query must not come to %q: its outcome is about the operation, not the question", o.Kind)
		o.Kind = tools.Unknown
	}
	tr.learn(o)
	return o
}

func (tr *trial) learn(o tools.Outcome) {
	tr.last = o
	if o.Kind == tools.InProgress && o.Accepted { // as in the ledger, "not found" proves nothing once the service has accepted a job
		tr.tool.Capabilities.AbsenceIsProof, tr.tool.Capabilities.Attempts = false, 0
		tr.mayForgetID = tr.tool.Capabilities.Class == tools.ClassDeterministicID && !tr.tool.Capabilities.ReadOnly
	}
	if o.RemoteID != "" {
		tr.req.RemoteID = o.RemoteID
	}
}

// reconcile runs reconciliation rounds until the operation is resolved or needs manual review.
func (tr *trial) reconcile() Final {
	for {
		caps, facts := tr.tool.Capabilities, tr.facts()
		step := tools.Converge(caps, facts)
		if step.Do == tools.ActionQuery || step.Do == tools.ActionPoll {
			o := tr.query()
			facts.Asked, facts.RetryAfter = o.Kind, o.RetryAfter
			step = tools.Converge(caps, facts)
		}
		tr.rounds++
		wait := max(step.Wait, pause)
		if caps.Repeatable { // no window spaces its attempts out
			wait = max(wait, backoff.Bound(pause, 10*time.Minute, tr.rounds))
		}
		switch step.Do {
		case tools.ActionConcludeSucceeded:
			return Succeeded
		case tools.ActionConcludeFailed:
			return Failed
		case tools.ActionPerson:
			return Person
		case tools.ActionResend:
			if tr.sendable() {
				final, delay, over := tr.resend()
				if over {
					return final
				}
				wait = max(wait, delay)
			}
		case tools.ActionCancel:
			tr.violate("a live run's operation is to be given up") // a bug in Converge
		case tools.ActionWait, tools.ActionQuery, tools.ActionPoll:
			if facts.Asked == tools.InProgress {
				tr.basis = facts.Asked
			}
		}
		// The operation is in the inbox, and more rounds would change nothing.
		if step.Attention != "" || tr.rounds > 4*tools.RoundsBeforePerson {
			return Person
		}
		tr.pass(wait)
	}
}

// resend makes another attempt under a grant.
func (tr *trial) resend() (final Final, delay time.Duration, over bool) {
	none := tr.noneExecuted
	o := tr.call(false)
	switch o.Kind {
	case tools.Succeeded:
		return Succeeded, 0, true
	case tools.Rejected:
		// A rejection covers the whole operation only if no earlier attempt can have had an effect, or the remote
		// looked up the idempotency key before it rejected the request.
		f := tr.facts()
		f.CoversAll = none || !tr.overlapped && (o.Replayed || tr.tool.Capabilities.KeyCheckedFirst)
		if tools.Converge(tr.tool.Capabilities, f).Do == tools.ActionConcludeFailed {
			return Failed, 0, true
		}
	case tools.NotSent, tools.NotExecuted, tools.InProgress, tools.KeyConflict, tools.Absent, tools.Unknown:
	}
	if o.Ended == tools.EndedAmbiguously {
		return Person, 0, true
	}
	return "", o.RetryAfter, false
}

// sendable checks what a grant requires in addition to Converge: the key must outlive the grant.
func (tr *trial) sendable() bool { return tr.noneExecuted || tr.keyUntil().After(tr.now.Add(claimTTL)) }

// keyUntil returns until when a resend may leave.
func (tr *trial) keyUntil() time.Time {
	c := tr.tool.Capabilities
	switch {
	case tr.mayForgetID:
		return tr.first
	case c.Class == tools.ClassDeterministicID || c.ReadOnly, c.Repeatable && c.Class != tools.ClassIdempotencyKey:
		return tr.now.Add(forever)
	case c.RetentionMS > 0:
		return tr.first.Add(tools.Legal(c).Resend)
	}
	return tr.first
}

// facts returns the facts that the ledger would report now.
func (tr *trial) facts() tools.Facts {
	c := tr.tool.Capabilities
	gone := tr.senderEnds.Add(c.MaxRequest())
	return tools.Facts{
		Basis: tr.basis, CoversAll: tr.coversAll(), RunLive: true,
		ResendAfter:   gone.Sub(tr.now),
		RetentionLeft: tr.keyUntil().Sub(tr.now),
		Overlapped:    tr.overlapped,
		MayForgetID:   tr.mayForgetID,
		SettleLeft:    gone.Add(c.Settle()).Sub(tr.now),
		Rounds:        tr.rounds,
	}
}

func (tr *trial) coversAll() bool {
	switch {
	case tr.basis == tools.NotSent || tr.basis == tools.NotExecuted:
		return tr.noneExecuted
	case tr.attempts <= 1:
		return true
	}
	return (tr.tool.Capabilities.Class == tools.ClassNone || tr.tool.Capabilities.Class == tools.ClassOperationQuery) &&
		!tr.tool.Capabilities.ReadOnly && !tr.tool.Capabilities.Repeatable
}
