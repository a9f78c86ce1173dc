//go:build suite

package operator_test

import (
	"math"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// keepEffects is the verb of a cancellation with --keep-effects.
const keepEffects = "cancel-keeping-effects"

// preview is the dry run of a root's cancellation.
type preview struct {
	// began is the length of the history at its start.
	began int
	// steps are the calls whose undo it lists, as started or as given up. succeeded are those that it does not show as open.
	steps, succeeded []string
}

// lists reports whether the preview has an effect's step, and the effect precedes the retry with that index.
func (p *preview) lists(effect event, retry int) bool {
	return slices.Contains(p.steps, effect.request.Step) && effect.index < retry
}

// cancelAfterPreview runs a command first with --dry-run, and then without.
func (j *activeJob) cancelAfterPreview(e event, command string) bool {
	e.preview = &preview{began: j.history.length()}
	result := j.command(command+" --dry-run", e.task)
	if result.Code != 0 {
		j.lastRefusal = command + ": " + result.Errors
		return false
	}
	for _, a := range fromJSON[store.CancelPlan](result.Out).Actions {
		if a.Action != map[string]string{"cancel": "undo", keepEffects: "keep"}[e.verb] {
			continue
		}
		step := j.stepOf(string(a.OperationID))
		e.preview.steps = append(e.preview.steps, step)
		if a.Status == "succeeded" {
			e.preview.succeeded = append(e.preview.succeeded, step)
		}
	}
	return j.do(e, command, e.task)
}

func (s *site) stepOf(operationID string) string {
	return fromJSON[operation](s.get("/operations/" + url.PathEscape(operationID))).Request.Step
}

// mustKeepEffects reports whether the recovery has yet to repeat a cancellation that kept a task's effects.
func (j *activeJob) mustKeepEffects(task string) bool {
	next, found := find(j.lost, func(e event) bool {
		return e.task == task && (isRetry(e) || e.is("cancel", "cancel-by-filter", keepEffects))
	})
	return found && next.is(keepEffects)
}

// repeatKeepingCancel repeats a lost cancellation with its flag, which an operator learns from the console's log.
func (j *activeJob) repeatKeepingCancel(task string) bool {
	j.console.AwaitLog(`\b` + regexp.QuoteMeta(task) + `\b.*\bcancellation-keeping-effects\b`)
	return j.actOnTask(keepEffects, task)
}

// readKeptEffects records the state of each effect of an ended job, and returns the steps whose undo is given up.
func (j *activeJob) readKeptEffects(root run) (kept []string) {
	if !j.has(keepEffects) {
		return nil
	}
	for _, effect := range fromJSON[store.TaskEffects](j.get("/tasks/" + url.PathEscape(root.Task) + "/effects")).Effects {
		step := j.stepOf(string(effect.OperationID))
		j.history.add(event{kind: acted, job: j.name, verb: "see-effect", request: script.Request{Step: step}, outcome: effect.State})
		if effect.State == "given_up" {
			kept = append(kept, step)
		}
	}
	return kept
}

// runDoctor fails a trial whose ledger is inconsistent after a cancellation that kept effects.
func (t *trial) runDoctor() {
	if len(t.history.where(func(e event) bool { return e.is(keepEffects) })) == 0 {
		return
	}
	if result := programs.Run(t.T, t.dir, nil, "node", "doctor", "--ledger", "--all", "--config", t.config); result.Code != 0 {
		t.test.Errorf("doctor: exit code %d\n%s%s", result.Code, result.Out, result.Errors)
	}
}

// retryAfter returns the index of the next retry of the root or a child, or the largest int. The recovery repeats a lost retry.
func (j *activeJob) retryAfter(e event) int {
	retry, found := find(j.events(), func(r event) bool {
		return isRetry(r) && !(run{Task: r.task}).isUndo() && r.index > e.index
	})
	if !found {
		return math.MaxInt
	}
	return retry.index
}

// judgeCancellations compares each preview with what has followed. A lost cancellation is judged by its repeat.
func (j *activeJob) judgeCancellations() (found []violation) {
	for _, cancel := range filter(j.events(), func(e event) bool { return e.preview != nil && e.lostAt == 0 }) {
		retry := j.retryAfter(cancel)
		events := filter(j.events(), func(e event) bool { return e.index < retry })
		for _, step := range cancel.preview.steps {
			found = append(found, j.judgeListed(cancel, step, retry)...)
		}
		for _, effect := range filter(events, event.isEffect) {
			// A call that the service has executed since the start of the preview may have been unsent then.
			if effect.index < cancel.preview.began && !cancel.preview.lists(effect, retry) && j.isDecidedBy(cancel, effect, events) {
				found = append(found, violation{rule: previewIsComplete, event: cancel, earlier: effect})
			}
		}
	}
	return found
}

// judgeListed checks what has become of a call that a preview has listed.
func (j *activeJob) judgeListed(cancel event, step string, retry int) []violation {
	events := filter(j.events(), func(e event) bool { return e.request.Step == step })
	effects := filter(events, func(e event) bool { return e.isEffect() && e.index < retry })
	if len(effects) == 0 {
		if slices.Contains(cancel.preview.succeeded, step) {
			return []violation{{rule: previewIsTrue, event: cancel}}
		}
		return nil
	}
	effect := effects[len(effects)-1]
	undone := slices.ContainsFunc(events, func(e event) bool { return e.isRequest() && e.request.Undoes == effect.effect })
	// The operator may finish an undo by hand, or stop it.
	decided := slices.ContainsFunc(events, func(e event) bool { return e.is("settle", "give-up") || e.is("deny") && e.request.Undoes != "" })
	// Such a call may have failed, and the effect is that of an earlier run.
	failed := slices.ContainsFunc(events, func(e event) bool { return effect.index < e.index && e.index < retry && failsCall(e, step, false) })
	states := filter(events, func(e event) bool { return e.is("see-effect") && cancel.index < e.index && e.index < retry })
	reported, stale := find(events, func(e event) bool {
		return e.kind == told && e.caller == parent && e.outcome == script.Undone && e.lostAt == 0 && effect.index < e.index && e.index < cancel.preview.began
	})
	switch {
	case stale && slices.Contains(cancel.preview.succeeded, step):
		return []violation{{rule: previewIsTrue, event: cancel, earlier: reported}}
	case undone || decided || failed:
	case cancel.is("cancel") && j.ended():
		return []violation{{rule: previewIsTrue, event: cancel, earlier: effect}}
	case len(states) > 0 && !slices.ContainsFunc(states, func(e event) bool { return e.outcome == "given_up" }):
		return []violation{{rule: keptIsGivenUp, event: states[0], earlier: cancel}}
	}
	return nil
}

// isDecidedBy reports whether a cancellation is the only explanation of an effect's undo, or of its state given_up.
func (j *activeJob) isDecidedBy(cancel, effect event, events []event) bool {
	step := effect.request.Step
	before := j.trace(filter(events, func(e event) bool { return e.index < cancel.index }), time.Time{})
	if slices.ContainsFunc(before.decisionsAbout(step), func(d decision) bool { return d.ends != rootTask }) || j.gaveUp(step) {
		return false
	}
	keptEarlier := slices.ContainsFunc(before.events, func(e event) bool { return e.is(keepEffects) && !e.lostBefore(cancel) })
	undoneEarlier := slices.ContainsFunc(before.events, func(e event) bool { return e.isRequest() && e.request.Undoes == effect.effect })
	return !undoneEarlier && slices.ContainsFunc(events, func(e event) bool {
		return e.isRequest() && e.ofCompensation() && e.request.Undoes == effect.effect ||
			e.is("see-effect") && e.index > cancel.index && e.request.Step == step && e.outcome == "given_up" && !keptEarlier
	})
}
