//go:build suite

package operator_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// trial is one execution of a scenario.
type trial struct {
	*site
	test       *testing.T
	serviceURL string
	history    *history
	jobs       []*activeJob
	// taken is the scenario with only the actions that applied.
	taken scenario

	// requests caches requests by their digest.
	requests map[string]script.Request
	// recorded holds the effects that an operation accounts for.
	recorded map[string]bool
	// paused holds the pauses that the operator wants, whatever a restore brings back.
	paused     map[string]bool
	point      *restorePoint
	loss       loss
	recovering bool
	// strayProcess runs with a wrong file, or is nil.
	strayProcess *lab.Process
	// pasted has the commands that the operator has copied from the product.
	pasted []string
	// familySignals counts the signals that parents and children have received, as the final ledger has them.
	familySignals int64
}

// activeJob is a job with what its client and the operator know about it.
type activeJob struct {
	*trial
	job
	name string

	// runs has the latest run of each task, newest first. operations are oldest first.
	runs       []run
	operations []operation
	// lost holds the lost actions and rejections that the recovery has yet to reapply.
	lost []event
	// pendingDecisions holds the lost denials and amendments of calls that the recovery did not reach. An agent, for
	// example, registers a call only after the one before it has been sent.
	pendingDecisions []event
	lastRefusal      string
	// withoutResult holds the steps of a plan that were marked succeeded without a result, which the plan does not read.
	withoutResult map[string]bool

	// signalled and outcomeRead are the latest runs that the client has signalled and read.
	signalled, outcomeRead string
	reply                  mcpReply
	// acceptedAt has the times of the client's signals since the backup, by their data.
	acceptedAt  map[script.Request]time.Time
	repeatAfter string
}

func (t *trial) job(name string) *activeJob {
	j, _ := find(t.jobs, func(j *activeJob) bool { return j.name == name })
	return j
}

func (j *activeJob) events() []event { return j.history.of(j.name) }

func (j *activeJob) has(verbs ...string) bool {
	return slices.ContainsFunc(j.events(), func(e event) bool { return e.is(verbs...) })
}

func newTrial(t *testing.T, s scenario) *trial {
	h := &history{superseded: map[string]bool{}}
	var started atomic.Pointer[site]
	tr := &trial{
		test: t, serviceURL: startService(t, s.Jobs, h, &started), history: h, taken: scenario{Jobs: s.Jobs, Advised: s.Advised, Careless: s.Careless},
		requests: map[string]script.Request{}, recorded: map[string]bool{}, paused: map[string]bool{},
	}
	tr.site = newSite(t, tr.serviceURL, startModel(t, s.Jobs, h), s)
	started.Store(tr.site)
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		tr.jobs = append(tr.jobs, &activeJob{trial: tr, job: s.Jobs[name], name: name, withoutResult: map[string]bool{}, acceptedAt: map[script.Request]time.Time{}})
	}
	return tr
}

func runTrial(t *testing.T, s scenario) *trial {
	tr := newTrial(t, s)
	for _, round := range s.Rounds {
		tr.taken.Rounds = append(tr.taken.Rounds, tr.play(round))
		tr.observe()
	}
	if s.Careless == "" {
		tr.finish()
	}
	tr.killRoles()
	tr.familySignals = tr.Number(`SELECT count(*) FROM leasehold.run_events WHERE received AND starts_with(sender, 'task ')`)
	tr.runDoctor()
	return tr
}

// play takes the actions of a round, and returns those that applied.
func (t *trial) play(round []string) []string {
	taken := []string{}
	for _, action := range round {
		subject, rest, _ := strings.Cut(action, " ")
		if siteActions[subject] != nil {
			siteActions[subject](t, rest)
			taken = append(taken, action)
			continue
		}
		verb, ok := find(strings.Fields(rest), func(verb string) bool { return jobActions[verb].take(t.job(subject)) })
		if ok {
			taken = append(taken, subject+" "+verb)
		}
	}
	return taken
}

func (t *trial) observe() {
	t.refresh()
	for _, j := range t.jobs {
		j.readOutcome()
	}
}

// patience is how long unfinished jobs get after the last progress. It covers the reconciler's
// rounds before it asks for a review.
const patience = 30 * time.Second

// finish ends the faults, and does what the inbox and the list of stuck runs ask for.
func (t *trial) finish() {
	t.note("repair")
	t.finishChange()
	for target := range t.paused {
		t.setPaused(target, false)
	}
	progressed := time.Now()
	t.Within(2*lab.Limit, 100*time.Millisecond, "the operator has nothing left to do", func() bool {
		t.observe()
		inbox := slices.Concat(
			fromJSON[[]operation](t.must("operation list", "--all", "--needs-approval")),
			fromJSON[[]operation](t.must("operation list", "--all", "--needs-person")))
		t.must("operation query", "--all")
		if len(filter(t.jobs, func(j *activeJob) bool { return j.followAdvice(inbox) })) > 0 || t.finishRollout() {
			progressed = time.Now()
			return false
		}
		waiting := slices.ContainsFunc(t.jobs, func(j *activeJob) bool { return !j.ended() })
		return !waiting || time.Since(progressed) > patience
	})
	// A task cannot be erased while its call may be in flight, which the timeouts of a fixed scenario make last ten seconds.
	t.Until("no settled call can be in flight", func() bool {
		return !t.fixed || t.Number(`SELECT count(*) FROM leasehold.tool_operations o
			WHERE o.status = 'unknown' AND o.settled_at IS NOT NULL AND leasehold.in_flight_until(o) > now()`) == 0
	})
	for _, j := range t.jobs {
		j.repeatErasures()
		// A settlement writes the effect off.
		if j.has("settle", "give-up") && j.ended() && len(j.runs) > 0 {
			j.history.add(event{kind: acted, job: j.name, verb: "request-erasure", task: j.root().Task})
			j.erase()
		}
	}
	t.refresh()
}

func (j *activeJob) followAdvice(inbox []operation) bool {
	if j.taken.Advised {
		return j.signal() || j.send() || j.endSchedule() || j.attend() || j.cancelBlocked()
	}
	listed := func(o operation) bool {
		return slices.ContainsFunc(inbox, func(entry operation) bool { return entry.ID == o.ID && entry.Revision == o.Revision })
	}
	if j.signal() || j.fix() || j.continueFixed() || onOperation(listed, (*activeJob).decide)(j) {
		return true
	}
	if j.keepsEffects() && onOperation(operation.hasFailedUndo, (*activeJob).giveUpAgain)(j) {
		return true
	}
	return onOperation(j.cannotBeUndone, (*activeJob).markUndone)(j) || slices.ContainsFunc(j.runs, func(r run) bool {
		return r.needsCancelling() && j.actOnTask("cancel", r.Task) || r.isUndo() && r.failed() && j.undoCanPass(r) && j.actOnTask("retry", r.Task)
	})
}

// violations judges every job.
func (t *trial) violations() (all []violation) {
	for _, j := range t.jobs {
		found := judge(j.job, j.events())
		if t.taken.Advised {
			found = append(j.judgeAdvice(found), j.judgeInputs()...)
		}
		found = slices.Concat(found, j.judgeUndos(), j.judgeCancellations(), j.judgeAttempts())
		if j.Kind == scheduleJob {
			found = append(found, j.judgeTicks()...)
		}
		if t.strayConfig != "" {
			found = append(found, j.judgeChanges()...)
		}
		if !j.ended() {
			found = append(found, violation{rule: tasksEnd})
		} else if len(j.unerased()) > 0 {
			found = append(found, violation{rule: erasureWorks})
		}
		if j.name == keptJob && j.has("submit") && len(j.runs) == 0 {
			found = append(found, violation{rule: keptStays})
		}
		if t.taken.Careless != "" {
			found = filter(found, j.isAvoidableRepeat)
		}
		for _, v := range found {
			v.name, v.job, v.events, v.state = j.name, j.job, j.events(), j.describe()
			all = append(all, v)
		}
	}
	return all
}

// describe prints the final state, as an aid to reading a failure.
func (j *activeJob) describe() string {
	var text strings.Builder
	for _, r := range j.runs {
		fmt.Fprintln(&text, " ", r.Task, r.Status, cmp.Or(r.Cause.Summary, r.Error))
	}
	for _, o := range j.operations {
		fmt.Fprintln(&text, " ", o.ID, o.Tool, o.Status, cmp.Or(o.RemoteID, o.Hold), o.Attention)
	}
	return text.String() + "  last refusal: " + cmp.Or(j.lastRefusal, "none")
}
