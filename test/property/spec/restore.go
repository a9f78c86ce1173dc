package spec

// This file adds a restore to the model. The database returns to an earlier state, and the service and the requests in
// flight do not. task.go, hold.go and question.go model the recovery, with the names of its SQL functions.

// restoreScenario is a scenario in which one task survives one restore.
type restoreScenario struct {
	*scenario

	workflow workflow
	// operatorIsAbsent leaves every question and the inbox unanswered. The confirmation may or may not come.
	operatorIsAbsent bool
	// without is an assumption that this scenario drops.
	without assumption
}

// assumption is something that the recovery relies on, and that docs/guarantees.md or the procedure states.
//
// Three more are built into the model:
//   - The task survives: the backup is taken after it was submitted.
//   - The workflow is deterministic: a step has the same id and request whenever it is made.
//   - Lost reports are void: a call that failed in the lost period, without an effect, may succeed after it.
type assumption uint8

const (
	// requestsHaveEnded is the wait of "failover recover" before it acknowledges the loss.
	requestsHaveEnded assumption = iota + 1
	// inputsAreRepeated means that the operator repeats a lost signal before the confirmation.
	inputsAreRepeated
	// answersAreTrue means that the operator reads the service's log before answering "stopped".
	answersAreTrue
)

func (s *restoreScenario) assumes(a assumption) bool { return s.without != a }

// stage is how far a behaviour has got.
type stage uint8

const (
	beforeBackup stage = iota
	lostPeriod
	// restored lasts until the loss is acknowledged. The gate is closed, and Leasehold is stopped.
	restored
	awaitingInputs
	inputsConfirmed
)

// restoreWorld is a state of a restoreScenario.
type restoreWorld struct {
	world
	recovery

	task task
	// backup is what the database will return to. It is zero outside the lost period.
	backup struct {
		rows [2]row
		task task
	}
	// signalSent and refusals are in the application's and the service's logs, which the operator can read.
	signalSent bool
	refusals   [2]bool
}

// recovery is what the database knows about the loss.
type recovery struct {
	stage stage
	// inRecovery is set while the task is in failover_tasks.
	inRecovery bool
	// lostKeyLeft is the rest of the retention of a key that was sent just after the backup.
	lostKeyLeft timer
	// lostSendsLeft ends at lost_sends_end. A lookup that finds nothing counts only from then on.
	lostSendsLeft timer
	// timingIsUncertain is set if the wait has timed out since the loss. The lost history may have taken the other path.
	timingIsUncertain bool
}

// restoreSteps emits the steps of one state. A step changes its call through steps.to, and everything else through after.
type restoreSteps struct {
	*steps

	rules         *restoreScenario
	before, after restoreWorld
}

func (s *restoreScenario) next(w restoreWorld, faults bool, emit func(step, restoreWorld)) {
	if w.beyondBounds {
		return
	}
	st := &restoreSteps{steps: &steps{scenario: s.scenario, from: w.world, faults: faults}, rules: s, before: w, after: w}
	st.emit = func(by step, to world) {
		st.after.world = to
		st.react(by)
		emit(by, st.after)
		st.after = w
	}
	st.ofRestore()
	for st.call = range s.callCount() {
		c := &st.from.calls[st.call]
		st.ofService(c)
		if w.stage == restored {
			continue
		}
		for st.actor = range int8(len(c.senders)) {
			st.ofSender(c)
		}
		st.actor = owner
		st.ofPollers(c)
		st.ofLookup(c)
		st.ofQuestion(c)
		st.ofInbox(c)
		st.ofPlan(c)
	}
	st.call = 0
	if w.stage != restored {
		st.ofTask()
		st.ofFamily()
	}
	st.ofTime()
}

// react adds what a step of the model without restores means for the rest of the state.
func (s *restoreSteps) react(by step) {
	w := &s.after
	switch from, to := &s.from.calls[by.call], &w.calls[by.call]; {
	case w.beyondBounds:
		*w = restoreWorld{world: w.world}
	case by.name == "tick":
		elapse(&w.lostKeyLeft, &w.lostSendsLeft, &w.task.waitLeft, &w.task.postponed, &w.backup.task.waitLeft)
		w.backup.rows[0].elapse()
		w.backup.rows[1].elapse()
	case by.name == declines, by.name == rejectsEarly:
		w.refusals[by.call] = true
	case from.wasReleased && to.status == failed && to.resolvedBy != byOperator:
		w.inRecovery = true // hold_after_rejection
	}
}

// ofRestore has the steps from the backup to the acknowledgement. None counts as a fault.
func (s *restoreSteps) ofRestore() {
	w := &s.after
	s.healthy("backup", w.stage == beforeBackup && w.task.phase != unsubmitted, func(*call) string {
		w.stage, w.lostKeyLeft = lostPeriod, s.retention
		w.backup.rows, w.backup.task = [2]row{s.to.calls[0].row, s.to.calls[1].row}, w.task
		return ok
	})
	s.healthy("restore", w.stage == lostPeriod, func(*call) string {
		w.stage, w.task, w.backup.task = restored, w.backup.task, task{}
		for i := range s.to.calls {
			c := &s.to.calls[i]
			c.row, c.senders, w.backup.rows[i] = w.backup.rows[i], [2]sender{}, row{}
		}
		return ok
	})
	var none [maxGrants]flight
	haveEnded := s.from.calls[0].flights == none && s.from.calls[1].flights == none
	s.healthy("failover recover", w.stage == restored && (haveEnded || !s.rules.assumes(requestsHaveEnded)), s.acknowledge)
}

// acknowledge is acknowledge_failover, followed by an audit that finds nothing.
func (s *restoreSteps) acknowledge(*call) string {
	w := &s.after
	w.stage, w.inRecovery, w.lostSendsLeft, s.to.noDispatch = awaitingInputs, true, s.maxRequest+s.settle, true
	w.task.wasOverdue = w.task.phase == parked && w.task.waitLeft == 0
	for i := range s.to.calls {
		r := &s.to.calls[i].row
		if r.status == dispatching {
			r.status, r.claimLeft, r.due = unknown, 0, 0
		}
		s.rules.holdPossibleSend(r, w.recovery)
		s.rules.requireLookup(r)
	}
	return ok
}

// violation adds one property to those of a call: the run does not end without an effect that the service has.
func (s *restoreScenario) violation(w restoreWorld) string {
	for i := range s.callCount() {
		if c := &w.calls[i]; w.task.phase == ended && c.effects > 0 && c.status == unplanned {
			return "an effect is lost for good"
		}
	}
	return s.scenario.violation(w.world)
}

// mayRest is the progress property. Once the faults stop, the run and the recovery end. If the operator is absent, they
// may instead wait for something that the operator is shown.
func (s *restoreScenario) mayRest(w restoreWorld) bool {
	needsOperator := w.stage == awaitingInputs
	for i := range s.callCount() {
		r := &w.calls[i].row
		needsOperator = needsOperator || r.inInbox || s.callQuestion(r, w.recovery).answers != 0
	}
	return w.task.phase == ended && !w.inRecovery || s.operatorIsAbsent && needsOperator
}
