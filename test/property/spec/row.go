package spec

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// This file, fence.go and verdict.go model the database. Their functions have the names of the SQL functions, and
// TestSQLFollowsTheModel compares the two.

// maxGrants bounds the sends and cancellations of one call.
const maxGrants = 3

// row is what the database knows about one operation.
type row struct {
	status     status
	resolvedBy source
	inInbox    bool
	runEnded   bool
	// undecided is failed_undecided: a query has proven that a write had no effect, and no attempt was rejected.
	undecided bool

	// claimLeft is the rest of the claim or reservation, and due the time until the next round.
	claimLeft, due timer
	// windowLeft ends when no request can be in flight, and a query sees any effect.
	windowLeft timer
	overlap
	// lateLeft ends when no attempt of a succeeded call can act.
	lateLeft timer
	// keyLeft is the rest of the key's retention, which counts from the first claim.
	keyLeft timer

	// grants[:granted] are the journaled requests. They are numbered from 1.
	grants  [maxGrants]grant
	granted int8
	// basis is the newest evidence.
	basis kind
	// These responses arrived after their claim was lost. unread is set until a round has ended after one.
	lateSuccess, lateRejection, unread bool
	// hasAbsenceProof is set if the current reconciler has journaled one.
	hasAbsenceProof bool
	// seenInProgress is kept only for a repeatable call.
	seenAccepted, seenInProgress bool

	// consent is an operator's authorization of the next resend.
	consent        consent
	everAuthorized bool
	// stopped is set if an operator has stopped a resumable call, and has not authorized a resend since.
	stopped bool
	// An effect is settled if an operator has removed it, and undone if its compensation has.
	settled, undone bool

	// hasRule is set if the call got the rule before its first claim. It may then be held, for approval or as a repeat.
	hasRule, held bool
	// approvalLeft is the rest of its approval.
	approvalLeft timer
	// hasTurn is set once it has taken its intent. After a success, it keeps that for intentLeft.
	hasTurn    bool
	intentLeft timer

	// holds is zero unless the database was restored.
	holds
}

// grant is a journaled claim, resend or cancellation.
type grant struct {
	cancels bool
	// response is what its holder has recorded, if that is rejected or notExecuted. For a repeatable call it can be confirmed too.
	response kind
	// ended is set if its holder has recorded an outcome under its claim, and answered if that was an error from the service itself.
	// overlapped is set if an earlier attempt could still act when it was granted. They are kept only for a repeatable call.
	ended, answered, overlapped bool
	// For a rejection: whether the service marked it as a replay, and whether the key was still retained.
	replayed, keyRetained bool
	// provenAbsent is set if a later query has proven that the call has no effect.
	provenAbsent bool
	// coversLostSend is set if its rejection also rules out an effect of the requests that a restore has lost.
	coversLostSend bool
}

// mayHaveArrived reports whether the service may have executed the grant's request.
func (g grant) mayHaveArrived() bool { return !g.cancels && g.response != notExecuted }

type consent uint8

const (
	noConsent consent = iota
	ifSafe
	despiteDuplicate
)

func (r *row) elapse() {
	elapse(&r.claimLeft, &r.due, &r.windowLeft, &r.keyLeft, &r.approvalLeft, &r.intentLeft, &r.startsIn)
	elapse(&r.earlierLeft, &r.unansweredLeft, &r.lateLeft)
}

func (r *row) countGrants(match func(grant) bool) (n int8) {
	for _, g := range r.grants[:r.granted] {
		if match(g) {
			n++
		}
	}
	return n
}

func (r *row) attempts() int8 { return r.countGrants(func(g grant) bool { return !g.cancels }) }

func (r *row) deliveredAttempts() int8 { return r.countGrants(grant.mayHaveArrived) }

func (r *row) noneExecuted() bool { return r.deliveredAttempts() == 0 && r.failover == noHold }

// hasNoEffect reports whether each attempt was not executed, or was proven absent.
func (r *row) hasNoEffect() bool {
	return r.countGrants(func(g grant) bool { return g.mayHaveArrived() && !g.provenAbsent }) == 0 && r.failover == noHold
}

func (r *row) cancelRequested() bool { return r.attempts() < r.granted }

func (r *row) newest() *grant { return &r.grants[r.granted-1] }

// newestUntil returns for how long the newest request can act.
func (s *scenario) newestUntil(r *row) timer {
	if r.granted == 0 {
		return 0
	}
	if last := r.newest(); !last.cancels && (last.response == notExecuted || s.Repeatable && last.response != noResponse) {
		return 0
	}
	return max(r.windowLeft-s.settle, 0)
}

func (s *scenario) inFlightUntil(r *row) timer { return max(s.newestUntil(r), s.earlierUntil(r)) }

// settleLeft ends when no request can be in flight, and a query sees any effect.
func (s *scenario) settleLeft(r *row) timer {
	if s.lacks == verdictWaits {
		return r.windowLeft
	}
	return max(r.windowLeft, r.earlierLeft)
}

// effectMayChange reports whether a request in flight can still remove the effect, or bring it back after an undo.
func (s *scenario) effectMayChange(r *row) bool {
	mayRecreate := (s.Class == tools.ClassDeterministicID || s.Repeatable) && r.deliveredAttempts() > 1
	return s.inFlightUntil(r) > 0 && (r.cancelRequested() || mayRecreate)
}

// mayForgetID reports whether the service may have deleted the record of a job, which frees its deterministic id.
func (s *scenario) mayForgetID(r *row) bool {
	return r.seenAccepted && s.Class == tools.ClassDeterministicID
}

// resendUntil returns for how long a request may leave, and still meet its key. The product computes the margin.
func (s *scenario) resendUntil(r *row) time.Duration {
	if s.mayForgetID(r) || s.mayDuplicate() && !s.ReadOnly {
		return 0
	}
	sinceFirstClaim := (s.retention - r.keyLeft).duration()
	return tools.Legal(s.Capabilities).Resend - sinceFirstClaim
}

func (s *scenario) deduplicatesAt(r *row, ahead timer) bool {
	return s.resendUntil(r) > ahead.duration()
}

func (s *scenario) absenceIsProven(r *row) bool {
	return s.AbsenceIsProof && s.settleLeft(r) == 0 && !r.lateSuccess && !r.seenAccepted && r.failover == noHold
}

// rejectionCoversAll reports whether no attempt can have had an effect. A service can reject a resend before it
// reads the key, so a rejection usually covers only its own attempt.
func (s *scenario) rejectionCoversAll(r *row) bool {
	coversEarlier := func(g grant) bool {
		sawKey := g.keyRetained && !s.mayForgetID(r) && (g.replayed || s.KeyCheckedFirst && !g.overlapped)
		replaysTheOther := g.replayed && r.attempts() == 2
		return g.response == rejected && (g.cancels || sawKey || replaysTheOther)
	}
	for i, g := range r.grants[:r.granted] {
		open := g.mayHaveArrived() && g.response != rejected && !g.provenAbsent
		if open && !slices.ContainsFunc(r.grants[i:r.granted], coversEarlier) {
			return s.ReadOnly
		}
	}
	return !s.mayHaveLostSend(r) || r.countGrants(func(g grant) bool { return g.coversLostSend }) > 0
}

// lateVerdict returns the status that late responses prove, or unplanned for none.
func (s *scenario) lateVerdict(r *row) status {
	switch {
	case r.lateSuccess:
		return succeeded
	case r.lateRejection && s.rejectionCoversAll(r):
		return failed
	}
	return unplanned
}
