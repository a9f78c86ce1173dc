//go:build suite

package operator_test

import (
	"net/url"
	"path"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

func isRetry(e event) bool { return e.is(retryVerbs...) }

func (j *activeJob) setLost(events []event) {
	j.lost = events
	j.history.setSuperseded(j.name, slices.ContainsFunc(events, isRetry))
}

// catchUp brings a restored job one step closer to where the lost history left it. It reports
// whether there may be more to do.
func (j *activeJob) catchUp() bool {
	if j.reapplyEarly() || slices.ContainsFunc(j.operations, j.denySettledUndo) || slices.ContainsFunc(j.operations, j.settleAgain) ||
		len(filter(j.operations, j.confirmLost)) > 0 || j.behind() && j.continueFixed() {
		return true
	}
	for len(j.lost) > 0 {
		next := j.lost[0]
		next.task = j.counterpart(next.task)
		if j.prepare(next) {
			return true
		}
		j.setLost(j.lost[1:])
		if j.reapply(next) {
			return true
		}
	}
	return j.wasCompensated() && j.root().live() && j.actOnTask("cancel", j.root().Task) || j.behind() && j.closeEndedCalls()
}

// wasCompensated reports whether an orphan undo shows that the task had failed. If it undoes a
// child's call, the operator also asks the submitter.
func (j *activeJob) wasCompensated() bool {
	return slices.ContainsFunc(j.unrecorded(), func(undo event) bool {
		own := slices.ContainsFunc(j.Steps, func(s script.Step) bool { return s.ID == undo.request.Step })
		return undo.lostAt > 0 && undo.ofCompensation() && (own || slices.ContainsFunc(j.events(), func(e event) bool {
			return e.lostAt == undo.lostAt && e.index > undo.index && e.caller == submitter && e.outcome == script.Undone
		}))
	})
}

// reapplyEarly repeats a lost decision that recording an effect would forestall. A recorded call
// cannot be settled, and may let a cancelled run succeed.
func (j *activeJob) reapplyEarly() bool {
	i := slices.IndexFunc(j.lost, func(e event) bool { return !e.is("signal") })
	if i < 0 || !j.lost[i].is("settle", "cancel", "cancel-by-filter", keepEffects) {
		return false
	}
	next := j.lost[i]
	next.task = j.counterpart(next.task)
	// A root task waits for its cancellation, so its calls are recorded first. If its own undo were still open,
	// the cancellation would start a compensation that the lost history did not have, and that forbids a retry.
	settles := slices.ContainsFunc(j.lost, func(e event) bool { return e.is("settle") })
	if !settles && (run{Task: next.task}).isRoot() {
		return false
	}
	// The run must first register every call that it had made, also while the cancellation was under way.
	retry, retried := find(j.lost, isRetry)
	unregistered := slices.ContainsFunc(j.events(), func(e event) bool {
		made := e.lostAt == next.lostAt && !e.ofCompensation() && (e.kind == executed && !j.recorded[e.effect] || e.kind == ignored)
		before := e.index < next.index || next.verb != "settle" && !j.clientRepeats() && !(run{Task: next.task}).isChild()
		return made && before && (!retried || e.index < retry.index) &&
			!slices.ContainsFunc(j.operations, func(o operation) bool { return o.Request == e.request && (o.open() || o.ID == e.operation) })
	})
	inFlight := slices.ContainsFunc(j.operations, func(o operation) bool {
		_, happened := j.effectOf(o)
		return o.open() && happened
	})
	if unregistered || !inFlight || !j.reapply(next) {
		return false
	}
	j.setLost(without(j.lost, i))
	return true
}

// counterpart returns the task that stands for one of the lost history, or "". The id of a child or a
// compensation contains that of a run, which may be another now.
func (j *activeJob) counterpart(task string) string {
	r, ok := find(j.runs, func(r run) bool { return r.Task == task })
	if !ok {
		r, _ = find(j.runs, func(r run) bool {
			return r.isChild() && path.Base(r.Task) == path.Base(task) || r.isUndo() && r.failed() && run{Task: task}.isUndo()
		})
	}
	return r.Task
}

// behind reports whether the lost history went further than the job has come.
func (j *activeJob) behind() bool {
	return slices.ContainsFunc(j.lost, func(e event) bool { return e.kind == acted }) ||
		slices.ContainsFunc(j.unrecorded(), func(e event) bool { return e.lostAt > 0 })
}

// confirmLost records an operation's lost effect. A call that Leasehold lets pass on its key is left
// alone, unless the run must get past it before sends resume.
func (j *activeJob) confirmLost(o operation) bool {
	if !o.open() || o.SettledAt != "" {
		return false
	}
	effect, happened := j.effectOf(o)
	// An effect from after a lost retry belongs to the next run, and a settled one is gone.
	if !happened || slices.ContainsFunc(j.lost, func(e event) bool {
		return isRetry(e) && e.index < effect.index || e.is("settle") && e.effect == effect.effect
	}) {
		return false
	}
	inTheWay := len(j.lost) > 0 || len(j.unrecorded()) > 1
	return (o.heldForLoss() || o.needsReview() || inTheWay) && (j.cancelBeforeLastStep(effect) || j.confirm(o, effect))
}

// reapply repeats a lost action, and reports whether it changed anything.
func (j *activeJob) reapply(e event) bool {
	o, open := j.openCall(e)
	switch {
	case e.kind == acted && e.operation == "" && e.task == "":
		return false
	case e.is("signal"):
		// The operator does not wait for the client to repeat a signal that cancels a child.
		cancels := slices.ContainsFunc(j.Steps, func(s script.Step) bool { return s.Kind == script.Abandon })
		late := j.Slow && !cancels && len(j.lost) == 0 && len(j.unauditable()) == 0
		return j.cancelBeforeLastStep(e) || !late && j.signal()
	case e.is(keepEffects):
		return j.repeatKeepingCancel(e.task)
	case e.is("cancel", "cancel-by-filter", "withdraw"):
		return j.actOnTask("cancel", e.task)
	case e.is("retry-by-filter"):
		return j.actOnTask("retry", e.task)
	case e.is("retry-fresh"):
		// The restored run may have started a child before its cancellation was repeated.
		return j.actOnTask(e.verb, e.task) || j.actOnTask("retry-repeat-effects", e.task)
	case isRetry(e):
		return j.actOnTask(e.verb, e.task)
	case e.is("give-up"):
		return onOperation(func(o operation) bool { return o.undoFailed && o.Request == e.request }, (*activeJob).giveUpAgain)(j)
	case !open:
		if e.is("deny") || e.is("amend") && j.Kind == agentJob {
			j.pendingDecisions = append(j.pendingDecisions, e)
		}
		return false
	case e.is("amend"):
		return j.amend(o)
	case e.is("settle"):
		return j.settleAs(o, e.effect)
	case e.is("deny") || j.behind():
		// The operator looks for a rejection in the service's log only to explain what followed it.
		return j.stop(o)
	}
	return false
}

// pendingDecision returns the index of the lost decision that o must get again, or -1.
func (j *activeJob) pendingDecision(o operation) int {
	return slices.IndexFunc(j.pendingDecisions, func(e event) bool { return e.tool == o.Tool && e.request.Step == o.Request.Step })
}

// decideAgain repeats a lost denial or amendment once its call is registered.
func (j *activeJob) decideAgain(o operation) bool {
	i := j.pendingDecision(o)
	decide := j.deny
	if j.pendingDecisions[i].is("amend") {
		decide = j.amend
	}
	if !decide(o) {
		return false
	}
	j.pendingDecisions = without(j.pendingDecisions, i)
	return true
}

// cancelBeforeLastStep ends a task that a lost rejection had failed, before its last effect is recorded or its last signal
// is repeated. The rejected call is now held, so one with a timeout would let the run go on before it can be denied.
func (j *activeJob) cancelBeforeLastStep(next event) bool {
	rejection, found := find(j.lost, func(e event) bool { return !e.is("signal") })
	if !found || rejection.kind != rejected || next.index > rejection.index || next.ofCompensation() {
		return false
	}
	step := j.call(rejection.request.Step)
	more := slices.ContainsFunc(j.unrecorded(), func(e event) bool { return e.index < rejection.index && e.index != next.index && !e.ofCompensation() })
	return step.Timeout && !step.Optional && !more &&
		j.wasCompensated() && j.root().live() && j.actOnTask("cancel", j.root().Task)
}

// stop denies a call. One that is not held can only be cancelled with its run.
func (j *activeJob) stop(o operation) bool {
	if o.Status == "prepared" {
		return j.deny(o) || j.actOnTask("cancel", o.Task)
	}
	j.Within(lab.Limit, 200*time.Millisecond, "no request of "+o.ID+" can be in flight", func() bool {
		now := fromJSON[operation](j.get("/operations/" + url.PathEscape(o.ID)))
		return now.Status != "unknown" || j.deny(now)
	})
	return true
}

// closeEndedCalls fails the unknown calls of ended runs that did not happen. They hold up
// compensations and retries.
func (j *activeJob) closeEndedCalls() bool {
	retry, retried := find(j.lost, isRetry)
	return len(filter(j.operations, func(o operation) bool {
		effect, happened := j.effectOf(o)
		// A settled call lets a compensation start, but still holds up a retry.
		inTheWay := o.unknown() || retried && o.Status == "unknown"
		return inTheWay && !j.isLive(o.Run) && (!happened || retried && effect.index > retry.index) && j.stop(o)
	})) > 0
}

// openCall returns the open operation that stands for the one of a lost event.
func (j *activeJob) openCall(e event) (operation, bool) {
	return find(j.operations, func(o operation) bool { return o.open() && o.Tool == e.tool && o.Request == e.request })
}

// prepare moves the job towards the state in which a lost action was taken. It reports whether it changed anything.
func (j *activeJob) prepare(e event) bool {
	o, open := j.openCall(e)
	switch {
	case isRetry(e):
		return j.closeEndedCalls() || j.taskIsLive(e.task) && j.actOnTask("cancel", e.task)
	case e.is("cancel", "cancel-by-filter", keepEffects) && len(j.lostEffects()) > 0:
		// Before it makes its next call, the run may wait for a child that is cancelled or has given up a call.
		return j.closeEndedCalls() || slices.ContainsFunc(j.operations, j.closeWithdrawnCall)
	case e.is("settle") && open:
		return j.cancelCaller(o) // only a call of an ended run is settled
	case e.kind == acted && (e.operation == "" && e.task == "" || e.operation != "" && !open):
		return j.closeEndedCalls() || slices.ContainsFunc(j.operations, j.closeWithdrawnCall)
	}
	return false
}

// closeWithdrawnCall fails a held call that its run has given up, and that did not happen. The run waits for that.
func (j *activeJob) closeWithdrawnCall(o operation) bool {
	_, happened := j.effectOf(o)
	return o.unknown() && o.heldForLoss() && j.call(o.Request.Step).Timeout && o.Request.Undoes == "" && !happened && j.stop(o)
}
