package spec

// workflow is the code of the task that survives a restore.
type workflow uint8

const (
	// planWorkflow has fixed requests. Its second call follows the success of the first.
	planWorkflow workflow = iota
	// goWorkflow could choose other requests, as far as the database knows. Its second call follows any outcome of the first.
	goWorkflow
	// waitingWorkflow is a Go workflow that begins with a wait. A signal leads to the first call, and the timeout to the second.
	waitingWorkflow
	// patientWorkflow is the same without a timeout.
	patientWorkflow
)

func (f workflow) waits() bool { return f >= waitingWorkflow }

// waitTimeout is the timeout of that wait.
const waitTimeout timer = 2

// task is what the database knows about the run.
type task struct {
	phase taskPhase
	// waitLeft is the rest of the wait for the signal. The timeout also cannot fire while postponed lasts.
	waitLeft, postponed timer
	// wasOverdue is set if the wait had run out when the loss was acknowledged.
	wasOverdue bool
}

type taskPhase uint8

const (
	unsubmitted taskPhase = iota
	// parked waits for the signal.
	parked
	running
	ended
)

func (t task) timerIsDue() bool { return t.phase == parked && t.waitLeft == 0 && t.postponed == 0 }

// nextCall returns the call that the workflow makes or awaits now, or false if it has made all.
func (s *restoreScenario) nextCall(w *restoreWorld) (int8, bool) {
	first, second := w.calls[0].status, w.calls[1].status
	switch {
	case w.task.phase == parked, second != unplanned:
		return 1, !second.isFinal()
	case !first.isFinal():
		return 0, true
	}
	if s.makesAgain {
		return 1, w.calls[0].undecided
	}
	return 1, s.hasSecondCall && (s.workflow == goWorkflow || s.workflow == planWorkflow && first == succeeded)
}

// ofPlan registers a call. After the loss, hold_new_operations holds it.
func (s *restoreSteps) ofPlan(c *call) {
	w := &s.after
	next, exists := s.rules.nextCall(w)
	timesOut := w.task.timerIsDue() && w.stage != awaitingInputs
	s.healthy("plan", exists && next == s.call && c.status == unplanned && (w.task.phase == running || timesOut), func(c *call) string {
		c.status, w.task = prepared, task{phase: running}
		if w.stage > restored {
			c.isNew, w.timingIsUncertain = true, timesOut
			s.rules.holdPossibleSend(&c.row, w.recovery)
			s.rules.requireLookup(&c.row)
		}
		return ok
	})
}

// ofTask has the run's other steps, and the signal.
func (s *restoreSteps) ofTask() {
	w := &s.after
	s.healthy("submit", w.task.phase == unsubmitted, func(*call) string {
		switch s.rules.workflow {
		case planWorkflow, goWorkflow:
			w.task = task{phase: running}
		case waitingWorkflow:
			w.task = task{phase: parked, waitLeft: waitTimeout}
		case patientWorkflow:
			w.task = task{phase: parked, waitLeft: never}
		}
		return ok
	})
	signal := func(*call) string {
		w.task, w.signalSent = task{phase: running}, true
		return ok
	}
	// The client signals in time or not at all, and is stopped until the confirmation.
	s.healthy("signal", w.task.waitLeft > 0 && w.stage != awaitingInputs, signal)
	s.healthy("repeat the signal", w.stage == awaitingInputs && w.signalIsMissing(), signal)
	s.healthy("postponed_timeout", w.stage == awaitingInputs && w.task.timerIsDue(), func(*call) string {
		w.task.postponed = 1
		return notAllowed
	})
	// A run that ends before the backup needs no recovery, and success_delay_ms keeps it from ending before the confirmation.
	_, hasCall := s.rules.nextCall(w)
	s.healthy("end the run", w.stage == inputsConfirmed && w.task.phase == running && !hasCall, func(*call) string {
		w.task.phase = ended
		return ok
	})
}

func (w *restoreWorld) signalIsMissing() bool { return w.signalSent && w.task.phase == parked }

// ofFamily has the confirmation, and the reconcilers' pass over the tasks in recovery.
func (s *restoreSteps) ofFamily() {
	w := &s.after
	mayConfirm := w.stage == awaitingInputs && (!w.signalIsMissing() || !s.rules.assumes(inputsAreRepeated))
	s.offer("confirm_inputs", s.rules.operatorIsAbsent && !s.makesAgain, mayConfirm, func(*call) string {
		w.inRecovery = !w.task.isIdle()
		w.stage, w.task.postponed, s.to.noDispatch = inputsConfirmed, 0, false
		s.advanceFamily()
		return ok
	})
	// A step that changes nothing counts as a fault, or it would starve the healthy steps after it.
	s.offer("advance_recovery", w.task.phase != ended, w.stage == inputsConfirmed && w.inRecovery, func(*call) string {
		s.advanceFamily()
		return ok
	})
}

// isIdle reports whether the task can have made no call in the lost period, unless it got a signal.
func (t task) isIdle() bool { return t.phase == parked && !t.timerIsDue() && !t.wasOverdue }

// advanceFamily takes the task out of the recovery if it has ended, or if the operator has said where it stopped.
func (s *restoreSteps) advanceFamily() {
	w := &s.after
	w.inRecovery = w.inRecovery && w.task.phase != ended
	for i := range s.to.calls {
		if r := &s.to.calls[i].row; r.answer == stopped {
			r.release()
			w.inRecovery = r.idFound
		}
	}
}
