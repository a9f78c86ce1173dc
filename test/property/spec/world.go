package spec

import "github.com/leasehold/leasehold/pkg/tools"

// scenario is one tool with its service, and the tasks that call it. Its methods are the model of the ledger.
type scenario struct {
	tools.Capabilities

	name string
	// The lengths of a claim, and of the capabilities with these names.
	claim, maxRequest, settle, retention timer
	// rule comes into force at any moment, as in a rollout. That includes the moment before the first call.
	rule rule
	// onceWithin is the window of that rule.
	onceWithin timer
	// hasUndo gives the calls a compensation.
	hasUndo bool
	// hasJobs makes the service accept a request and finish it later. saysAccepted is tools.Outcome.Accepted.
	hasJobs, saysAccepted bool
	// isAmbiguous lets the service respond with both a success and an error.
	isAmbiguous bool
	// lacks is a flaw that a test puts into the scenario, to see the checker find its harm.
	lacks safeguard
	// hasSecondCall gives one task two calls. Only the scenarios with a restore set it.
	hasSecondCall bool
	// makesAgain makes the second call a repeat of the first, which follows if that has failed without a decision.
	makesAgain bool
}

type rule uint8

const (
	noRule rule = iota
	approvalRule
	onceWithinRule
)

// callCount returns the number of calls. Under once_within, two tasks make a call with the same intent.
func (s *scenario) callCount() int8 {
	if s.rule == onceWithinRule || s.hasSecondCall || s.makesAgain {
		return 2
	}
	return 1
}

// world is a state of a scenario.
type world struct {
	calls       [2]call
	ruleInForce bool
	// noDispatch is the state of the gate in which the database allows everything but sends.
	noDispatch bool
	// beyondBounds is the one state of all behaviours in which a call needs more than maxGrants.
	beyondBounds bool
}

// call is everything about one task's operation.
type call struct {
	row
	service
	history

	senders [2]sender
}

// The places in call.senders.
const (
	// owner is the dispatcher or reconciler that has the row.
	owner = iota
	// stale has lost the row, and goes on without knowing that.
	stale
)

// steps emits the healthy steps of one state, or its faults.
type steps struct {
	*scenario

	faults bool
	emit   func(step, world)
	// from is that state, and to is the copy that a step changes.
	from, to world
	// call and actor say whose steps are being offered.
	call, actor int8
}

// change makes a step on a copy of the call, and returns the step's outcome.
type change func(c *call) string

func (s *steps) healthy(name string, enabled bool, do change) { s.offer(name, false, enabled, do) }

// fault offers a fault to the first task. The second one suffers only delays, because the states of two calls multiply.
func (s *steps) fault(name string, enabled bool, do change) {
	s.offer(name, true, enabled && (s.call == 0 || s.hasSecondCall), do)
}

func (s *steps) offer(name string, isFault, enabled bool, do change) {
	if enabled && isFault == s.faults {
		s.to = s.from
		outcome := do(&s.to.calls[s.call])
		s.emit(step{name: name, outcome: outcome, call: s.call, actor: s.actor, fault: isFault}, s.to)
	}
}

// next offers the steps of every party. Time comes last, so that the first healthy step starves nobody.
func (s *scenario) next(w world, faults bool, emit func(step, world)) {
	if w.beyondBounds {
		return
	}
	st := &steps{scenario: s, from: w, faults: faults, emit: emit}
	for st.call = range s.callCount() {
		c := &st.from.calls[st.call]
		st.ofService(c)
		for st.actor = range int8(len(c.senders)) {
			st.ofSender(c)
		}
		st.actor = owner
		st.ofWorker(c)
		st.ofPollers(c)
		st.ofOperator(c)
	}
	st.call = 0
	st.healthy("report the rule", s.rule != noRule && !w.ruleInForce, func(*call) string {
		st.to.ruleInForce = true
		return ok
	})
	st.ofTime()
}

// ofTime lets a tick pass. That is a fault if it pauses a sender or delays a request. It is impossible if a request
// would then outlast max_request.
func (s *steps) ofTime() {
	delays, overdue := false, false
	for i := range s.callCount() {
		c := &s.from.calls[i]
		delays = delays || c.senders[owner].phase != idle || c.senders[stale].phase != idle
		for _, f := range c.flights {
			delays = delays || f.left > 0
			overdue = overdue || f.left == 1
		}
	}
	s.offer("tick", delays, !overdue, func(*call) string {
		for i := range s.callCount() {
			c := &s.to.calls[i]
			c.row.elapse()
			c.service.elapse()
			elapse(&c.permission, &c.recentEffect, &c.senders[owner].deadline, &c.senders[stale].deadline)
			elapse(&c.senders[owner].renewal.left, &c.senders[stale].renewal.left)
		}
		return ""
	})
}
