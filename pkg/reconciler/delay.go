package reconciler

import (
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/tools"
)

// earlyQueryGap limits the time between queries for a call that can still take effect. Once the attempt is older than
// ten times earlyQueryGap, the limit is a tenth of the attempt's age instead.
const earlyQueryGap = 30 * time.Second

// delay returns the time until the operation's next round. A known wait, such as the time until no
// sender can be alive, is used exactly. After an inconclusive response, the backoff grows with the
// number of rounds, which the ledger stores. took is the duration of this round's query.
func (r *Reconciler) delay(rd round, f tools.Facts, s tools.Step, took time.Duration) time.Duration {
	switch {
	case isAnsweredPoll(f):
		return max(r.pollGap(rd.op.SinceSend), s.Wait) // s.Wait has the service's own delay
	case f.Asked == tools.Succeeded && s.Wait > 0:
		return s.Wait
	case isEarlyQuery(f):
		// The effect may appear at any moment, and a query that finds it resolves the operation at once, so keep querying.
		// These rounds are not counted, so the gap grows with the attempt's age instead. windowLeft caps the gap, so that the
		// first query that can prove absence is not postponed.
		age := min(rd.op.SinceSend, rd.op.UnknownSince)
		gap := min(age/2, max(earlyQueryGap, age/10))
		next := min(backoff.Spread(gap), r.cfg.RetryCap, windowLeft(f)-took)
		return max(next, f.RetryAfter, r.firstBackoff())
	case f.Asked == "" && f.Cancelled == "" && s.Wait > 0:
		return s.Wait
	}
	return max(s.Wait, r.backoff(rd))
}

// resendDelay returns the time until the next round, after a resend that has left the outcome unknown.
func (r *Reconciler) resendDelay(rd round, v sending.Verdict) time.Duration {
	switch {
	case v.Busy:
		return r.pollGap(rd.op.UnknownSince)
	case rd.op.Authorized, v.Kind == tools.InProgress && (rd.capabilities.Query || rd.capabilities.Polls):
		// Restart the backoff. It grew during a wait that is now over: an operator has authorized the resend, or the
		// service has started the job.
		return r.firstBackoff()
	}
	return r.backoff(rd)
}

// pollGap returns the time between polls of a service that is still running a job or holding a lock. It is a tenth of the wait
// so far (age), so polling adds at most about 10% to the wait.
func (r *Reconciler) pollGap(age time.Duration) time.Duration {
	return max(min(age/10, r.cfg.RetryCap), r.firstBackoff())
}

// isAnsweredPoll reports whether the round ended with the service's word that it is still working on the request.
func isAnsweredPoll(f tools.Facts) bool { return f.Asked == tools.InProgress && f.Cancelled == "" }

// windowLeft returns how long after the start of the round a query can still miss the effect.
func windowLeft(f tools.Facts) time.Duration { return max(f.SettleLeft, f.ResendAfter, f.ClockLeft) }

// isEarlyQuery reports whether the round's query found nothing or failed, at a time when the effect could still appear.
// A failed poll of a job that the service has accepted is not early: the service should know that job already.
func isEarlyQuery(f tools.Facts) bool {
	failed := f.Asked == tools.Unknown || f.Asked == tools.NotSent || f.Asked == tools.NotExecuted
	missed := f.Asked == tools.Absent || failed && f.Basis != tools.InProgress
	return missed && f.Cancelled == "" && windowLeft(f) > 0
}

func (r *Reconciler) firstBackoff() time.Duration {
	return backoff.Delay(r.cfg.RetryBase, r.cfg.RetryCap, 1)
}

// quickBase is the first backoff of a repeatable call. It is twice the delay that the dispatcher gave the first resend.
const quickBase = 500 * time.Millisecond

// quickRounds returns how many rounds of a repeatable call have a shorter backoff than any other call's first. They do not
// count towards manual review.
func (r *Reconciler) quickRounds() (n int) {
	for quickBase<<n < r.cfg.RetryBase {
		n++
	}
	return n
}

func (r *Reconciler) backoff(rd round) time.Duration {
	if rd.capabilities.Repeatable {
		return backoff.Delay(min(quickBase, r.cfg.RetryBase), r.cfg.RetryCap, rd.op.Rounds)
	}
	return backoff.Delay(r.cfg.RetryBase, r.cfg.RetryCap, rd.op.Rounds)
}
