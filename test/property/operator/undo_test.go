//go:build suite

package operator_test

import "slices"

// wasSettled reports whether the operator has undone an effect by hand. A restore may have lost that record.
func (j *activeJob) wasSettled(effect string) bool {
	return effect != "" && slices.ContainsFunc(j.events(), func(e event) bool { return e.is("settle") && e.effect == effect })
}

// cannotBeUndone reports whether the failed undo of o must not be retried.
func (j *activeJob) cannotBeUndone(o operation) bool {
	return o.undoFailed && (j.call(o.Request.Step).UndoFault == refuse || j.wasSettled(o.RemoteID))
}

// undoCanPass reports whether a retry can get a compensation past the call at which it has failed.
func (j *activeJob) undoCanPass(r run) bool {
	return !slices.ContainsFunc(j.operations, func(o operation) bool {
		return o.Run == r.ID && o.Status == "failed_final" && j.call(o.Request.Step).UndoFault == refuse
	})
}

// markUndone undoes an effect by hand, after its undo has failed.
func (j *activeJob) markUndone(o operation) bool {
	e := about("settle", o)
	e.effect = o.RemoteID
	return j.do(e, "operation settle", o.ID, "--external", "ticket")
}

// markUndoneForGood does that only if no restore will lose it. No audit could find such an undo.
func (j *activeJob) markUndoneForGood(o operation) bool {
	return j.point == nil && !j.behind() && j.markUndone(o)
}

func (j *activeJob) giveUp(o operation) bool {
	return !j.wasSettled(o.RemoteID) && !j.behind() && j.giveUpAgain(o)
}

func (j *activeJob) giveUpAgain(o operation) bool {
	return j.do(about("give-up", o), "operation settle", o.ID, "--give-up")
}

func (j *activeJob) gaveUp(step string) bool {
	return slices.ContainsFunc(j.events(), func(e event) bool { return e.is("give-up") && e.request.Step == step })
}

// denySettledUndo stops the undo of an effect that the operator has undone by hand, as the runbook says.
func (j *activeJob) denySettledUndo(o operation) bool {
	return o.needsApproval() && j.wasSettled(o.Request.Undoes) && j.deny(o)
}

// settleAgain repeats the lost settlement of a call that has since been recorded. It stops the compensation meanwhile.
func (j *activeJob) settleAgain(o operation) bool {
	kept := slices.ContainsFunc(j.events(), func(e event) bool { return e.is("settle") && e.effect == o.RemoteID && e.lostAt == 0 })
	if o.Status != "succeeded" || !j.wasSettled(o.RemoteID) || kept {
		return false
	}
	undo := "compensate/" + o.Run
	stopped := j.taskIsLive(undo) && j.do(event{verb: "stop-undo", task: undo}, "run cancel", undo)
	settled := j.markUndone(o)
	if stopped && settled {
		j.do(event{verb: "resume-undo", task: undo}, "task retry", undo)
	}
	return stopped || settled
}

// dueAmount returns the amount that an undo must have. For any other call it is its own.
func (j *activeJob) dueAmount(o operation) int {
	effect, undoes := find(j.events(), func(e event) bool { return e.isEffect() && e.effect == o.Request.Undoes })
	if undoes {
		return effect.request.Amount
	}
	return o.Request.Amount
}

func (j *activeJob) retryUndo() bool {
	settled := func(o operation) bool { return o.undoFailed && j.wasSettled(o.RemoteID) }
	return onOperation(settled, (*activeJob).markUndone)(j) || onRun("retry", run.isUndo, run.failed)(j)
}
