package spec

import (
	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Senders do not decide in the model. This file converts their state, and calls the product's own functions.

// rounds stands for the rounds that an operation has had. Any endless series of rounds reaches this number.
const rounds = tools.RoundsBeforePerson

// reservation is what take_doubts returns.
type reservation struct {
	basis                                     kind
	late                                      status
	delivered                                 int8
	cancelling, authorized, runLive, accepted bool
	noneExecuted, mayForgetID                 bool
	repeatable, overlapped                    bool
	resendAfter, settleLeft, succeedAfter     timer
}

func (s *scenario) reserve(r *row) reservation {
	return reservation{
		basis: r.basis, late: s.lateVerdict(r), delivered: r.deliveredAttempts(), noneExecuted: r.noneExecuted(),
		cancelling: r.cancelRequested(), authorized: r.consent != noConsent, runLive: !r.runEnded, accepted: r.seenAccepted && s.AbsenceIsProof,
		resendAfter: s.inFlightUntil(r), settleLeft: s.settleLeft(r), mayForgetID: s.mayForgetID(r),
		repeatable: s.isRepeatable(r), overlapped: r.granted > 0 && r.newest().overlapped, succeedAfter: s.successFrom(r),
	}
}

// reliableCapabilities returns the capabilities that the database gives a reconciler.
func (s *scenario) reliableCapabilities(seen reservation) tools.Capabilities {
	c := s.Capabilities
	c.Repeatable = seen.repeatable
	if seen.accepted {
		c.AbsenceIsProof, c.Attempts = false, 0
	}
	return c
}

// weigh returns the facts of a round, and whether a late response decides it.
func (s *scenario) weigh(c *call, seen reservation) (tools.Facts, resolution.Decision, bool) {
	basis, delivered := kinds[seen.basis], int(seen.delivered)
	return resolution.WeighLate(s.reliableCapabilities(seen), tools.Facts{
		Basis: basis, CoversAll: resolution.CoversAll(basis, delivered, seen.noneExecuted), Delivered: delivered,
		Cancelling: seen.cancelling, Authorized: seen.authorized, RunLive: seen.runLive, MayForgetID: seen.mayForgetID, Rounds: rounds,
		ResendAfter: seen.resendAfter.duration(), SettleLeft: seen.settleLeft.duration(), RetentionLeft: s.resendUntil(&c.row),
		Overlapped: seen.overlapped, SucceedAfter: seen.succeedAfter.duration(),
	}, statuses[seen.late])
}

func (s *scenario) beginRound(c *call, p *sender) string {
	p.seen = s.reserve(&c.row)
	p.result = conclusion{status: unknown, basis: c.basis}
	facts, decision, decides := s.weigh(c, p.seen)
	if decides {
		*p = sender{phase: storing, result: conclusionOf(decision)}
		return "a late response decides it"
	}
	return s.converge(p, facts)
}

func (s *scenario) afterQuery(c *call, p *sender, reply kind) string {
	facts, _, _ := s.weigh(c, p.seen)
	facts.Asked = kinds[reply]
	return s.converge(p, facts)
}

// converge moves a reconciler to the phase that tools.Converge chooses.
func (s *scenario) converge(p *sender, facts tools.Facts) string {
	capabilities := s.reliableCapabilities(p.seen)
	step := tools.Converge(capabilities, facts)
	switch step.Do {
	case tools.ActionQuery, tools.ActionPoll:
		p.phase = querying
	case tools.ActionCancel:
		p.phase, p.cancels = askingForGrant, true
	case tools.ActionResend:
		p.phase, p.seen = askingForGrant, reservation{}
		p.result.inInbox = step.Attention != ""
		if resolution.RecordsAbsence(capabilities, facts.Asked) {
			p.phase = provingAbsence
		}
	case tools.ActionWait, tools.ActionPerson, tools.ActionConcludeSucceeded, tools.ActionConcludeFailed:
		result := conclusionOf(resolution.Conclude(kinds[p.seen.basis], facts, step))
		result.accepted = s.saysAccepted && facts.Asked == tools.InProgress
		*p = sender{phase: storing, grant: p.grant, result: result}
	}
	return step.Reason
}

// receive ends a sender's wait for its call or cancellation.
func (s *scenario) receive(c *call, p *sender, response kind, replayed bool) string {
	if p.cancels {
		facts, _, _ := s.weigh(c, p.seen)
		facts.Cancelled = kinds[response]
		return s.converge(p, facts)
	}
	result := conclusionOf(resolution.AfterSend(kinds[response]))
	result.inInbox = p.result.inInbox && !result.status.isFinal()
	if response == ambiguous {
		result = conclusionOf(resolution.AfterAmbiguousResponse())
	}
	result.replayed = replayed && response == rejected
	result.accepted = s.saysAccepted && response == inProgress
	result.answered = response == serviceError
	if p.phase == awaiting {
		attempt := resolution.Attempt{Capabilities: s.Capabilities, Response: kinds[response]}
		if s.claim > 1 && !s.renews() {
			attempt.Timeout, attempt.UsualTTL, attempt.Took = (s.claim - 1).duration(), tick, tick-p.deadline.duration()
		}
		result.window = ticks(attempt.Window())
	}
	*p = sender{phase: storing, grant: p.grant, result: result}
	return ""
}

// afterRefusal keeps the evidence of a verdict that the database has refused.
func afterRefusal(p sender) sender {
	open := conclusionOf(resolution.AfterRefusal(kinds[p.result.basis], rounds))
	open.replayed, open.window = p.result.replayed, p.result.window
	p.result = open
	return p
}

func conclusionOf(d resolution.Decision) conclusion {
	return conclusion{
		status: byteOf[status](statuses, d.Status), basis: byteOf[kind](kinds, d.Basis), resolvedBy: byteOf[source](sources, d.ResolvedBy),
		inInbox: d.Attention != "", parks: d.Parks,
	}
}
