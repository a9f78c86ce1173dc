//go:build suite

package operator_test

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// Faults of a script.Read. Each lasts until the action "fix".
const (
	// crash ends the lease of each attempt. The database sees that as it sees a dead worker, but no other job is affected.
	crash  = "crash"
	outage = "unavailable"
	// outageWithCrash is an outage during which one lease is lost, after the last attempt.
	outageWithCrash = "unavailable-with-crash"
)

var attemptVerbs = []string{keepEffects, "fix", "continue"}

// maxVisits returns how often a step can fail until its run's attempts are used up. The execution
// that first reaches the step may have made progress, and then uses no attempt.
func (j job) maxVisits() int { return j.Attempts + 1 }

// visit records that a run has reached a script.Fail, or has met the fault of a script.Read.
func (s *service) visit(w http.ResponseWriter, r *http.Request) {
	var v script.Visit
	if json.NewDecoder(r.Body).Decode(&v) != nil {
		panic(http.ErrAbortHandler) // the worker was killed
	}
	name := r.PathValue("job")
	step, past := s.jobs[name].step(v.Step), s.history.of(name)
	e := event{kind: acted, job: name, verb: step.Fault, request: script.Request{Step: v.Step}, run: v.Run}
	switch {
	case step.Kind == script.Fail:
		e.verb = script.Fail
	case step.Fault == "" || slices.ContainsFunc(past, func(p event) bool { return p.is("fix") && p.request == e.request }):
		return
	case step.Fault == outageWithCrash:
		e.verb = outage
		if len(filter(past, e.isSameVisit)) == s.jobs[name].maxVisits() {
			e.verb = crash
		}
	}
	s.history.add(e)
	switch e.verb {
	case outage:
		respond(w, http.StatusServiceUnavailable, "{}")
	case crash:
		const expire = `UPDATE leasehold.worker_leases SET expires_at = now() WHERE run_id::text = $1 AND owner IS NOT NULL`
		if _, err := s.site.Load().Probe.Exec(r.Context(), expire, v.Run); err != nil {
			panic(http.ErrAbortHandler) // the attempt has been cancelled
		}
	}
}

func (e event) isSameVisit(other event) bool { return other.run == e.run && other.request == e.request }

// fix ends the fault of a step, once it has outlasted a run's attempts or has ended the run.
func (j *activeJob) fix() bool {
	events := j.events()
	met, found := find(events, func(e event) bool {
		if !e.is(crash, outage) || slices.ContainsFunc(events, func(f event) bool { return f.is("fix") && f.request == e.request }) {
			return false
		}
		// A crash loop stops at its last attempt. An outage must see a retry after it, and after its crash.
		extra := map[string]int{outage: 1, outageWithCrash: 2}[j.step(e.request.Step).Fault]
		stopped := slices.ContainsFunc(j.runs, func(r run) bool { return r.ID == e.run && (r.failed() || r.crashed()) })
		return stopped || extra > 0 && len(filter(events, e.isSameVisit)) >= j.maxVisits()+extra
	})
	if found {
		j.history.add(event{kind: acted, job: j.name, verb: "fix", request: met.request})
	}
	return found
}

// continueCrashed gives a crashed run one more attempt, whether or not its crash is fixed.
func (j *activeJob) continueCrashed() bool {
	r, found := find(j.runs, run.crashed)
	return found && j.do(event{verb: "continue", task: r.Task, run: r.ID}, "run continue", r.ID)
}

func (j *activeJob) continueFixed() bool {
	return slices.ContainsFunc(j.runs, run.crashed) && (j.fix() || j.continueCrashed())
}

// judgeAttempts checks that a crash loop stops, and that only a crash loop needs an operator.
func (j *activeJob) judgeAttempts() (found []violation) {
	events := j.events()
	for i, e := range events {
		before := filter(events[:i], func(p event) bool { return p.run == e.run && !p.lostBefore(e) })
		crashes := filter(before, func(p event) bool { return p.is(crash) && (e.is("continue") || p.request == e.request) })
		continuations := filter(before, func(p event) bool { return p.is("continue") })
		// A restore kills the workers, which costs leases too.
		restored := slices.ContainsFunc(events[:i], func(p event) bool { return p.is("restore", "switchover") })
		switch {
		case e.is(crash) && j.step(e.request.Step).Fault == crash && len(crashes) >= j.maxVisits()+len(continuations):
			found = append(found, violation{rule: crashesStop, event: e})
		case e.is("continue") && !restored && !slices.ContainsFunc(crashes, func(c event) bool { return j.step(c.request.Step).Fault == crash }):
			found = append(found, violation{rule: outageNeedsNoAction, event: e})
		}
	}
	return found
}
