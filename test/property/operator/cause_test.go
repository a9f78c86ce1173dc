//go:build suite

package operator_test

import (
	"path"
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// This file traces each undo to the decision behind it. It reads only the job's steps and the history. A task of
// a family is named by the id of the step that starts it, and the root by rootTask.

const rootTask = ""

// Kinds of decision.
const (
	byCompensate = "Compensate"
	byFail       = "Fail"
	byCallError  = "final error of a call"
	byCancel     = "cancel"
	byDeadline   = "deadline"
)

// decision is the origin of an undo. The zero value means that there is none.
type decision struct {
	kind  string
	event event
	// ends is the highest task whose effects the decision undoes.
	ends string
}

// ancestry returns the tasks above a step, from the root down to the task that executes it.
func (j job) ancestry(id string) []string {
	for _, s := range j.Steps {
		if s.ID == id {
			return []string{rootTask}
		}
		if below := (job{Steps: s.Steps}).ancestry(id); below != nil {
			return slices.Concat([]string{rootTask, s.ID}, below[1:])
		}
	}
	return nil
}

// step returns the step with an id. That of rootTask holds the job's steps.
func (j job) step(id string) script.Step {
	s := script.Step{Steps: j.Steps}
	for _, next := range append(j.ancestry(id), id)[1:] {
		s, _ = find(s.Steps, func(s script.Step) bool { return s.ID == next })
	}
	return s
}

// undos returns the first request of each undo that has reached the service.
func (j *activeJob) undos() []event {
	seen := map[string]bool{}
	return filter(j.events(), func(e event) bool {
		first := e.isRequest() && e.request.Undoes != "" && !seen[e.operation]
		seen[e.operation] = seen[e.operation] || first
		return first
	})
}

// effectUndoneBy returns the effect that an undo names.
func (j *activeJob) effectUndoneBy(undo event) event {
	effect, _ := find(j.events(), func(e event) bool { return e.isEffect() && e.effect == undo.request.Undoes })
	return effect
}

// decisionBehind returns the earliest decision that explains an undo.
func (j *activeJob) decisionBehind(undo event) decision {
	all := j.decisionsBehind(undo)
	if len(all) == 0 {
		return decision{}
	}
	return slices.MinFunc(all, func(a, b decision) int { return a.event.index - b.event.index })
}

func (j *activeJob) decisionsBehind(undo event) []decision {
	effect := j.effectUndoneBy(undo)
	past := filter(j.events(), func(e event) bool { return e.index < undo.index })
	// What ended a run does not explain the undo of an effect that its retry has made.
	for i, e := range slices.Backward(past) {
		if isRetry(e) && (run{Task: e.task}).isRoot() && e.index < effect.index && !e.lostBefore(undo) {
			past = past[i:]
			break
		}
	}
	t := j.trace(past, undo.at)
	if !undo.ofCompensation() {
		return t.ownCompensations(undo.request.Step, effect)
	}
	all := t.decisionsAbout(undo.request.Step)
	if kept, ok := j.keepingCancelBefore(undo); ok {
		// The root was live then, so only a descendant's undos can have started.
		all = filter(all, func(d decision) bool { return d.ends != rootTask && d.event.index < kept.index })
	}
	return all
}

// keepingCancelBefore returns the cancellation that keeps the effect of an undo, if there is one.
func (j *activeJob) keepingCancelBefore(undo event) (event, bool) {
	return find(j.events(), func(e event) bool {
		return e.is(keepEffects) && e.index < undo.index && !e.lostBefore(undo) &&
			(j.retryAfter(e) > undo.index || e.preview.lists(j.effectUndoneBy(undo), j.retryAfter(j.originalOf(e))))
	})
}

// originalOf returns the lost action that the runbook has repeated as e, or else e. What a retry has made between the two belongs to
// that retry, which the runbook repeats too.
func (j *activeJob) originalOf(e event) event {
	lost := filter(j.events(), func(o event) bool { return e.recovery && o.is(e.verb) && o.task == e.task && o.lostBefore(e) })
	if len(lost) == 0 {
		return e
	}
	return lost[len(lost)-1]
}

// trace holds what has happened to a job until some time.
type trace struct {
	job
	events []event
	now    time.Time
}

func (j *activeJob) trace(events []event, now time.Time) trace {
	return trace{j.job, events, now}
}

func (t trace) decisions(kind, task string, match func(event) bool) (all []decision) {
	for _, e := range filter(t.events, match) {
		all = append(all, decision{kind, e, task})
	}
	return all
}

// ownCompensations returns the reasons for which the script calls Compensate for a call.
func (t trace) ownCompensations(call string, effect event) []decision {
	tasks := t.ancestry(call)
	if len(tasks) == 0 {
		return nil
	}
	task := tasks[len(tasks)-1]
	steps := t.step(task).Steps
	i := slices.IndexFunc(steps, func(s script.Step) bool { return s.ID == call })
	switch {
	case steps[i].Revert:
		return []decision{{byCompensate, effect, task}}
	case i+1 < len(steps) && steps[i+1].Rollback:
		return t.decisions(byCompensate, task, func(e event) bool { return failsCall(e, steps[i+1].ID, false) })
	}
	return nil
}

// decisionsAbout returns the decisions that undo a call's effect: those that end its task or an ancestor.
func (t trace) decisionsAbout(call string) (all []decision) {
	for _, task := range t.ancestry(call) {
		all = slices.Concat(all, t.failures(task), t.abandonments(task))
	}
	return all
}

// abandonments returns the signals at which a task's parent cancels and compensates it.
func (t trace) abandonments(task string) []decision {
	return t.decisions(byCompensate, task, func(e event) bool { return e.is("signal") && t.step(task).Kind == script.Abandon })
}

// failures returns the decisions that end a task without success, including those that reach it from its children.
func (t trace) failures(task string) []decision {
	all := t.decisions(byCancel, task, func(e event) bool {
		r := run{Task: e.task}
		return e.is("cancel", "cancel-by-filter") && (r.isRoot() && task == rootTask || r.isChild() && path.Base(r.Task) == task)
	})
	if task == rootTask {
		all = append(all, t.decisions(byDeadline, task, func(e event) bool { return e.is("submit") && t.hasTimedOut(e) })...)
	}
	for _, s := range t.step(task).Steps {
		for _, d := range t.failuresAt(s) {
			d.ends = task
			all = append(all, d)
		}
	}
	return all
}

// hasTimedOut reports whether a submitted task is past its deadline, or is a plan whose wait can have timed out.
func (t trace) hasTimedOut(submit event) bool {
	if wait := t.timedWait(); wait != "" && t.Kind == planJob {
		return t.now.Sub(submit.at) >= time.Duration(t.step(wait).TimeoutSeconds)*time.Second
	}
	return !submit.deadline.IsZero() && !t.now.Before(submit.deadline)
}

// failuresAt returns the decisions that make a step fail its task.
func (t trace) failuresAt(s script.Step) []decision {
	switch s.Kind {
	case "":
		return t.decisions(byCallError, "", func(e event) bool {
			return !s.Optional && failsCall(e, s.ID, false) || s.Revert && failsCall(e, s.ID, true)
		})
	case script.Fail:
		return t.decisions(byFail, "", func(e event) bool { return e.is(script.Fail) && e.request.Step == s.ID })
	case script.Child:
		if !s.Optional || t.hasFailedUndo(s) {
			return t.failures(s.ID)
		}
	case script.Abandon:
		if t.hasFailedUndo(s) || t.hasCallWithoutUndo(s) {
			return t.abandonments(s.ID)
		}
	}
	return nil
}

// hasFailedUndo reports whether the undo of a child's call has failed or is given up. Compensate then fails for that child.
func (t trace) hasFailedUndo(child script.Step) bool {
	return t.concernsCall(child, func(call script.Step, e event) bool {
		return failsCall(e, call.ID, true) || e.is("give-up")
	})
}

// hasCallWithoutUndo reports whether a child has sent such a call. Compensate then fails if that child has succeeded.
func (t trace) hasCallWithoutUndo(child script.Step) bool {
	return t.concernsCall(child, func(call script.Step, e event) bool { return call.Undo == "" && e.isRequest() })
}

func (t trace) concernsCall(child script.Step, match func(script.Step, event) bool) bool {
	return slices.ContainsFunc(script.Calls(child.Steps), func(call script.Step) bool {
		return slices.ContainsFunc(t.events, func(e event) bool { return e.request.Step == call.ID && match(call, e) })
	})
}

// failsCall reports whether the service or the operator has refused a step's call, or else its undo.
func failsCall(e event, step string, undo bool) bool {
	return (e.kind == rejected || e.is("deny")) && e.request.Step == step && (e.request.Undoes != "") == undo
}

// judgeUndos returns the undos that no decision explains, and those that are out of order.
func (j *activeJob) judgeUndos() (found []violation) {
	for _, undo := range j.undos() {
		kept, isKept := j.keepingCancelBefore(undo)
		fault, metFault := find(j.events(), func(e event) bool { return e.is(crash, outage) && e.index < undo.index })
		switch {
		case j.decisionBehind(undo).kind != "":
			found = append(found, j.judgeOrder(undo)...)
		case isKept:
			found = append(found, violation{rule: keptEffectStays, event: undo, earlier: kept})
		case metFault:
			found = append(found, violation{rule: attemptsUndoNothing, event: undo, earlier: fault})
		default:
			found = append(found, violation{rule: undoHasDecision, event: undo})
		}
	}
	return found
}

// judgeOrder checks that the undo of an independent child's effect does not follow that of an ancestor's own effect. It
// covers the children that only independent children separate from the root, and only jobs that no retry or restore has rerun.
func (j *activeJob) judgeOrder(undo event) (found []violation) {
	tasks := j.ancestry(undo.request.Step)
	if !undo.ofCompensation() || j.has("restore") || j.has(retryVerbs...) {
		return nil
	}
	for depth := 1; depth < len(tasks) && j.step(tasks[depth]).Independent; depth++ {
		earlier, overtaken := find(j.undos(), func(e event) bool {
			return e.index < undo.index && e.ofCompensation() && slices.Equal(j.ancestry(e.request.Step), tasks[:depth])
		})
		if overtaken {
			found = append(found, violation{rule: independentFirst, event: undo, earlier: earlier})
		}
	}
	return found
}
