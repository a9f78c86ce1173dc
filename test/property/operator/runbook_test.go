//go:build suite

package operator_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// restorePoint is a backup, with what the operator knew when it was taken.
type restorePoint struct {
	backup   backup
	index    int // in the history
	recorded map[string]bool
}

func (t *trial) note(verb string) event { return t.history.add(event{kind: acted, verb: verb}) }

func (t *trial) takeBackup() {
	for _, j := range t.jobs {
		j.noteWait()
	}
	index := t.note("backup").index
	t.point = &restorePoint{t.dump(), index, maps.Clone(t.recorded)}
}

func (t *trial) switchover() {
	t.must("failover close")
	t.killRoles()
	t.note("switchover")
	t.load(nil)
	t.must("failover acknowledge", "--fenced")
	t.startRoles()
}

// promote is an asynchronous failover that happens to lose nothing.
func (t *trial) promote() {
	t.killRoles()
	t.takeBackup()
	t.restore("")
}

// restore returns to the latest backup. With "late", it outlasts the shortest retention of keys. With a duration,
// an advised operator repeats no input until that has passed since the backup.
func (t *trial) restore(when string) {
	if t.point == nil {
		return
	}
	t.loseHistory(when == "late")
	switch {
	case t.taken.Careless != "":
		t.recoverCarelessly()
	case t.taken.Advised:
		t.recoverAsAdvised(cmp.Or(strings.TrimPrefix(when, "late"), "0s"))
	default:
		t.followRunbook()
	}
}

func (t *trial) loseHistory(late bool) {
	point := t.point
	t.killRoles()
	t.Until("the service has forgotten its short-lived keys", func() bool {
		return !late || len(t.history.where(func(e event) bool {
			return e.kind == executed && tools[e.tool].retention == shortRetention && time.Since(e.at) < shortRetention
		})) == 0
	})
	t.loadAndCompare(point.backup)
	if t.strayConfig != "" {
		// A real restore outlasts the reports in its backup. Processes that still run report again.
		t.Exec(`UPDATE leasehold.process_reports SET expires_at = least(expires_at, now())`)
	}
	t.point, t.recorded = nil, point.recorded
	t.history.lose(point.index, t.note("restore").index)
	for _, j := range t.jobs {
		j.signalled, j.outcomeRead = "", ""
		j.setLost(filter(j.events(), func(e event) bool {
			return e.index > point.index && (e.kind == rejected || e.is(retryVerbs...) ||
				e.is("signal", "deny", "amend", "settle", "give-up", "cancel", "cancel-by-filter", keepEffects, "withdraw"))
		}))
	}
}

// followRunbook decides calls one by one and ends with a release, as docs/operations/restore.md allows.
func (t *trial) followRunbook() {
	t.recovering = true
	t.must("failover audit")
	t.must("failover acknowledge", "--fenced", "--no-dispatch")
	t.checkLostInputs()
	t.Until("the decisions that precede the audit are repeated", func() bool {
		t.read()
		return len(filter(t.jobs, (*activeJob).reapplyEarly)) == 0
	})
	t.must("failover recover", "--fenced", "--wait=0")
	for target, paused := range t.paused {
		t.applyPause(target, paused && target != wholeQueue) // runs must move to catch up
	}
	t.startRoles()
	t.repeat((*activeJob).catchUp)
	for _, j := range t.jobs {
		// Clients do not wait for the recovery.
		if j.clientRepeats() && j.has("submit") && !j.Slow {
			j.submit()
		}
	}
	t.must("failover open")
	t.note("open")
	t.repeat((*activeJob).catchUp)
	t.lookForLaterSteps()
	t.releaseHolds()
	t.repeat(onOperation(func(o operation) bool { return o.heldForLoss() && o.Hold != "repeat" }, (*activeJob).decide))
	for _, j := range t.jobs {
		j.repeatErasures()
		j.resubmit()
	}
	t.applyPause(wholeQueue, t.paused[wholeQueue])
	t.recovering = false
	t.refresh()
}

// repeat takes a step for every job, until none has a step left.
func (t *trial) repeat(step func(*activeJob) bool) {
	t.Until("the operator has finished a step of the runbook", func() bool {
		t.refresh()
		return len(filter(t.jobs, step)) == 0
	})
}

// lookForLaterSteps follows the audit's finding "may have succeeded". If the services have effects that the failed
// task has not reached, the operator gives up its undos and does not retry it.
func (t *trial) lookForLaterSteps() {
	overtaken := filter(t.jobs, func(j *activeJob) bool { return j.root().failed() && len(j.lostEffects()) > 0 })
	if len(overtaken) == 0 {
		return
	}
	findings := fromJSON[[]finding](t.must("failover audit"))
	for _, j := range overtaken {
		if slices.ContainsFunc(findings, func(f finding) bool { return f.Verdict == "may have succeeded" && f.Task == j.root().Task }) {
			for _, e := range j.lostEffects() {
				j.history.add(event{kind: acted, job: j.name, verb: "find-later-step", request: e.request, effect: e.effect, recovery: true})
			}
		}
	}
}

// keepsEffects reports whether the operator has found later steps of the job's failed task.
func (j *activeJob) keepsEffects() bool { return j.has("find-later-step") }

// foundLater reports whether the operator has found that step among them.
func (j *activeJob) foundLater(step string) bool {
	return slices.ContainsFunc(j.events(), func(e event) bool { return e.is("find-later-step") && e.request.Step == step })
}

// releaseHolds releases every tool, except those with an unlisted effect that a live run may register again.
func (t *trial) releaseHolds() {
	keep := map[string]bool{}
	for _, j := range t.jobs {
		for _, e := range j.unauditable() {
			if !j.ended() {
				keep[e.tool] = true
			}
		}
	}
	t.note("release")
	if len(keep) == 0 {
		t.must("failover release", "--all")
		return
	}
	for _, name := range slices.Sorted(maps.Keys(tools)) {
		if !keep[name] {
			t.must("failover release", "--tool", name)
		}
	}
}

// unerased returns the erased tasks that a restore has brought back.
func (j *activeJob) unerased() []run {
	return filter(j.runs, func(r run) bool {
		return slices.ContainsFunc(j.events(), func(e event) bool { return e.is("erase", "request-erasure") && e.task == r.Task })
	})
}

func (j *activeJob) repeatErasures() {
	for _, r := range j.unerased() {
		if j.ended() {
			j.readOutcome()
			j.eraseTask(r.Task)
		}
	}
}

// resubmit submits a lost task again, unless it has an orphan effect or is no longer wanted.
func (j *activeJob) resubmit() {
	if len(j.runs) == 0 && j.has("submit") && !j.clientRepeats() && len(j.unrecorded()) == 0 && !j.has("erase", "cancel", "cancel-by-filter", keepEffects, "deny") {
		j.submit()
	}
}
