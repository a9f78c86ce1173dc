//go:build suite

package operator_test

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// jobAction is something that the operator or the client does about one job.
type jobAction struct {
	// percent is the chance that a round considers the action.
	percent int
	// take reports whether the action applied and was accepted.
	take func(*activeJob) bool
}

var jobActions = map[string]jobAction{
	"submit":       {0, (*activeJob).submit},
	"repeat":       {25, func(j *activeJob) bool { return j.clientRepeats() && j.has("submit") && j.submit() }},
	"repeat-after": {15, (*activeJob).repeatOnPurpose},
	"withdraw":     {15, (*activeJob).withdraw},
	"signal":       {60, (*activeJob).signal},
	"repair":       {50, (*activeJob).repair},

	"approve":      {60, onOperation(operation.needsApproval, (*activeJob).decide)},
	"deny":         {12, unlessSucceeded(onOperation(unsentCall, (*activeJob).deny))},
	"amend":        {12, unlessSucceeded(onOperation(unsentCall, (*activeJob).amend))},
	"resolve":      {50, onOperation(operation.needsReview, (*activeJob).decide)},
	"resend":       {15, onOperation(operation.unknown, (*activeJob).resend)},
	"settle":       {90, onOperation(operation.unknown, (*activeJob).settle)},
	"query":        {30, onOperation(func(o operation) bool { return o.Status == "unknown" && tools[o.Tool].query }, (*activeJob).query)},
	"allow-repeat": {8, onOperation(func(o operation) bool { return o.Status == "succeeded" }, (*activeJob).allowRepeat)},

	"decide-by-filter": {20, onOperation(operation.open, (*activeJob).decideByFilter)},
	"deny-by-filter":   {5, unlessSucceeded(onOperation(unsentCall, (*activeJob).denyByFilter))},
	"resend-by-filter": {15, onOperation(operation.needsReview, (*activeJob).resendByFilter)},

	"cancel":           {8, unlessSucceeded(onRun("cancel-own", run.isRoot, run.live))},
	"cancel-child":     {8, unlessSucceeded(onRun("cancel", run.isChild, run.live))},
	"cancel-unknown":   {35, unlessSucceeded(onOperation(operation.unknown, (*activeJob).cancelCaller))},
	"cancel-by-filter": {3, unlessSucceeded(onRun("cancel-by-filter", run.isRoot, run.live))},

	"retry":                {20, onRun("retry", run.isRoot, run.failed)},
	"retry-keep-signals":   {8, onRun("retry-keep-signals", run.isRoot, run.failed)},
	"retry-fresh":          {10, onRun("retry-fresh", run.isRoot, run.failed)},
	"retry-repeat-effects": {12, onRun("retry-repeat-effects", run.isRoot, run.failed)},
	"retry-by-filter":      {8, onRun("retry-by-filter", run.isRoot, run.failed)},
	"retry-child":          {15, onRun("retry", run.isChild, run.failed)},
	"retry-undo":           {40, (*activeJob).retryUndo},
	"retry-steps":          {12, onRun("retry-steps", run.isRoot, run.failed)},

	"mark-undone": {40, onOperation(operation.hasFailedUndo, (*activeJob).markUndoneForGood)},
	"give-up":     {30, onOperation(operation.hasFailedUndo, (*activeJob).giveUp)},

	// An operator who only follows advice has these.
	"attend":           {0, (*activeJob).attend},
	"approve-listed":   {0, (*activeJob).approveListed},
	"submit-again":     {0, (*activeJob).submitAgain},
	"retry-as-advised": {0, (*activeJob).retryAsAdvised},
	"send":             {0, (*activeJob).send},
	"send-again":       {0, (*activeJob).sendAgain},

	// Only the seeds of generateUndos have these.
	keepEffects: {0, unlessSucceeded(onRun(keepEffects, run.isRoot, run.live))},
	"fix":       {0, (*activeJob).fix},
	"continue":  {0, (*activeJob).continueCrashed},

	"erase": {1, (*activeJob).erase},
	// A fixed case puts this after an action that Leasehold must refuse.
	"refused": {0, func(j *activeJob) bool { return j.lastRefusal != "" }},
}

var retryVerbs = []string{"retry", "retry-steps", "retry-keep-signals", "retry-fresh", "retry-repeat-effects", "retry-by-filter", "retry-as-advised"}

// siteActions concern all jobs. Some have an argument.
var siteActions = map[string]func(*trial, string){
	"pause":      func(t *trial, target string) { t.setPaused(target, true) },
	"resume":     func(t *trial, target string) { t.setPaused(target, false) },
	"backup":     func(t *trial, _ string) { t.takeBackup() },
	"restore":    (*trial).restore,
	"after":      (*trial).letPass,
	"promote":    func(t *trial, _ string) { t.promote() },
	"hurry":      func(t *trial, _ string) { t.hurry() },
	"roll":       (*trial).roll,
	"dismiss":    func(t *trial, _ string) { t.dismiss() },
	"change":     (*trial).change,
	"stray":      (*trial).stray,
	"age":        func(t *trial, _ string) { t.age() },
	"switchover": func(t *trial, _ string) { t.switchover() },
}

// wholeQueue is the target of a pause that is not a tool's.
const wholeQueue = "queue"

func (t *trial) setPaused(target string, paused bool) {
	t.paused[target] = paused
	t.applyPause(target, paused)
}

func (t *trial) applyPause(target string, paused bool) {
	switch {
	case target == wholeQueue && paused:
		t.must("queue pause", "default")
	case target == wholeQueue:
		t.command("queue resume", "default")
	case paused:
		t.must("tool pause", target, "--for", "1h")
	default:
		t.command("tool resume", target)
	}
}

func onOperation(match func(operation) bool, act func(*activeJob, operation) bool) func(*activeJob) bool {
	return func(j *activeJob) bool {
		return slices.ContainsFunc(j.operations, func(o operation) bool { return match(o) && act(j, o) })
	}
}

func onRun(verb string, member, state func(run) bool) func(*activeJob) bool {
	return func(j *activeJob) bool {
		r, ok := find(j.runs, func(r run) bool { return member(r) && state(r) })
		// The operator knows that a retry could register these effects again, or undo those that must stay.
		if !ok || r.failed() && (len(j.unauditable()) > 0 || j.keepsEffects()) {
			return false
		}
		return j.actOnTask(verb, r.Task)
	}
}

// unlessSucceeded keeps the operator from overturning a success that a restore has made live again,
// and from stopping a run that has yet to account for its lost effects.
func unlessSucceeded(take func(*activeJob) bool) func(*activeJob) bool {
	return func(j *activeJob) bool {
		succeeded := slices.ContainsFunc(j.events(), func(e event) bool { return e.caller == submitter && e.outcome == script.Succeeded })
		return !succeeded && !j.behind() && take(j)
	}
}

func unsentCall(o operation) bool { return o.Status == "prepared" && o.Request.Undoes == "" }

// do runs a command, and records it if it is accepted.
func (j *activeJob) do(e event, name string, args ...string) bool {
	e.job, e.recovery = j.name, j.recovering
	return j.history.attempt(e, func() bool {
		result := j.command(name, args...)
		if result.Code != 0 {
			j.lastRefusal = name + ": " + result.Errors
		}
		// A command with a filter can change some runs, and skip others.
		if strings.HasSuffix(e.verb, "-by-filter") {
			return j.changed(e.task)
		}
		return result.Code == 0
	})
}

// changed reports whether a task has been cancelled or retried since the last refresh.
func (j *activeJob) changed(task string) bool {
	now := fromJSON[[]run](j.must("run list", "--task", task))[0]
	before, known := find(j.runs, func(r run) bool { return r.ID == now.ID })
	return !known || before.live() && now.Status == "cancelled"
}

func (j *activeJob) actOnTask(verb, task string) bool {
	e := event{verb: verb, task: task}
	switch verb {
	case "cancel":
		// While the operator catches up, a plain cancellation must not take the place of one that kept the effects.
		if j.mustKeepEffects(task) {
			return j.actOnTask(keepEffects, task)
		}
		return j.do(e, "run cancel", task)
	case keepEffects:
		return j.cancelAfterPreview(e, "task cancel --keep-effects")
	case "cancel-own":
		return j.cancelOwn(task)
	case "cancel-by-filter":
		// A parent could react to the cancellation of its child, so the guide advises against selecting both.
		return j.Kind != familyJob && len(j.runs) == 1 && j.do(e, "run cancel", "--tenant", j.name)
	case "retry-by-filter":
		return len(filter(j.runs, run.isRoot)) == 1 && j.ended() && j.do(e, "task retry", "--tenant", j.name, "--status", j.root().Status)
	case "retry-steps":
		return j.do(e, "task retry", append(j.unclearSteps(task), task)...)
	case "retry-keep-signals":
		return j.do(e, "task retry", task, "--keep-signals")
	case "retry-fresh":
		return j.do(e, "task retry", task, "--fresh")
	case "retry-repeat-effects":
		return j.do(e, "task retry", task, "--fresh", "--repeat-effects")
	}
	return j.do(e, "task retry", task)
}

// unclearSteps returns the flags that repeat every step which a dry run calls unclear.
func (j *activeJob) unclearSteps(task string) []string {
	var plan store.RetryPlan
	_ = json.Unmarshal([]byte(j.command("task retry", task, "--dry-run").Out), &plan) // a refused dry run prints no plan
	flags := []string{"--step="}
	for _, s := range plan.Steps {
		if s.Unclear && s.Action != "keep_failure" {
			flags = append(flags, "--step="+string(s.StepID))
		}
	}
	return flags
}

func (j *activeJob) signal() bool {
	root := j.root()
	waits := slices.ContainsFunc(j.Steps, func(s script.Step) bool { return s.Kind == script.Wait || s.Kind == script.Abandon })
	if !waits || !root.live() || j.signalled == root.ID {
		return false
	}
	j.signalled = root.ID
	return j.do(event{verb: "signal", task: root.Task}, "run signal", root.Task, script.Signal)
}

func (j *activeJob) repair() bool {
	if j.has("repair") || !slices.ContainsFunc(j.events(), func(e event) bool { return e.kind == ignored }) {
		return false
	}
	j.history.add(event{kind: acted, job: j.name, verb: "repair"})
	return true
}

func (j *activeJob) erase() bool {
	root := j.root()
	return root.ID != "" && j.ended() && j.eraseTask(root.Task)
}

func (j *activeJob) eraseTask(task string) bool {
	return j.do(event{verb: "erase", task: task}, "archive purge", "--task", task)
}
