//go:build suite

package operator_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// The clients of this file send signals with a submitter's token, and no restore stops them. A signal has the name of
// the step that waits for it. Its data is a request, whose Step is also the signal's key.

// signalsOf returns the data of the signals that steps wait for, in order.
func signalsOf(steps []script.Step) (all []script.Request) {
	for _, s := range steps {
		if s.Kind == script.Expect || s.Kind == script.Loop {
			for i := range max(s.Times, 1) {
				all = append(all, script.Request{Step: fmt.Sprint(s.ID, "-", i), Amount: 100 * (i + 1)})
			}
		}
		all = append(all, signalsOf(s.Steps)...)
	}
	return all
}

func signalName(data script.Request) string {
	name, _, _ := strings.Cut(data.Step, "-")
	return name
}

// sent returns the client's record of its accepted signals.
func (j *activeJob) sent() []event {
	return filter(j.events(), func(e event) bool { return e.is("send-signal") })
}

// send sends the client's next signal. After a refusal, that is the same one again.
func (j *activeJob) send() bool {
	signals := signalsOf(j.Steps)[len(j.sent()):]
	if len(signals) == 0 {
		return false
	}
	e := event{verb: "send-signal", task: j.name, request: signals[0]}
	if !slices.ContainsFunc(j.Steps, func(s script.Step) bool { return s.ID == signalName(e.request) }) {
		child, _ := find(j.runs, run.isChild)
		e.task = child.Task
	}
	if e.task == "" || !j.post(e) {
		return false
	}
	// The record has the database's time. With the client's own, a signal that comes close to a timeout could change sides.
	if j.point != nil {
		var at time.Time
		j.check(j.Probe.QueryRow(j.Ctx, `SELECT created_at FROM leasehold.run_events WHERE task_id = $1 AND key = $2`, e.task, e.request.Step).Scan(&at))
		j.acceptedAt[e.request] = at
	}
	return true
}

// sendAgain retries the client's last signal, as after a lost response.
func (j *activeJob) sendAgain() bool {
	sent := j.sent()
	return len(sent) > 0 && j.post(event{verb: "send-again", task: sent[len(sent)-1].task, request: sent[len(sent)-1].request})
}

func (j *activeJob) post(e event) bool {
	e.job = j.name
	return j.history.attempt(e, func() bool {
		body := fmt.Sprintf(`{"name": %q, "key": %q, "data": %s}`, signalName(e.request), e.request.Step, toJSON(e.request))
		status, _ := j.try(http.MethodPost, "/api/v1/tasks/"+url.PathEscape(e.task)+"/signals", j.clientToken, body)
		return status < http.StatusMultipleChoices
	})
}

// disturb is what a client does during a recovery. It reports whether a new signal was accepted.
func (j *activeJob) disturb() bool {
	if j.Resends {
		j.sendAgain()
	}
	return j.Eager && j.send()
}

// whileClientsRetry calls do while each client tries to get one new signal accepted. Their last attempt follows do.
func (t *trial) whileClientsRetry(do func()) {
	var (
		done    atomic.Bool
		clients sync.WaitGroup
	)
	defer clients.Wait()
	defer done.Store(true)
	clients.Go(func() {
		waiting := t.jobs
		t.Within(2*lab.Limit, 200*time.Millisecond, "the clients have made their last attempt", func() bool {
			last := done.Load()
			waiting = filter(waiting, func(j *activeJob) bool { return !j.disturb() })
			return last
		})
	})
	do()
}

// unrepeated returns the lost signals that the operator has yet to repeat.
func (j *activeJob) unrepeated() []event {
	repeats := filter(j.events(), func(e event) bool { return e.is("repeat-signal") })
	return filter(j.sent(), func(e event) bool { return e.lostAt > 0 })[len(repeats):]
}

// repeatSignal repeats the next lost signal, once its task exists again.
func (j *activeJob) repeatSignal() bool {
	lost := j.unrepeated()
	if len(lost) == 0 || !slices.ContainsFunc(j.runs, func(r run) bool { return r.Task == lost[0].task }) {
		return false
	}
	e := event{kind: acted, job: j.name, verb: "repeat-signal", task: lost[0].task, request: lost[0].request, recovery: true}
	args := []string{e.task, signalName(e.request), "--key", e.request.Step, "--data", toJSON(e.request)}
	if j.Dated || strings.Contains(j.command("run signal", args...).Errors, asksForTime) {
		e.command = "--accepted-at=" + j.acceptedAt[e.request].Format(time.RFC3339Nano)
		j.command("run signal", append(args, e.command)...)
	}
	j.history.add(e)
	return true
}

// asksForTime is in the refusal of a repeated signal that needs the time of its first acceptance.
const asksForTime = "with --accepted-at"

// letPass waits until a duration has passed since the latest backup, or else since the first event.
func (t *trial) letPass(duration string) {
	d, err := time.ParseDuration(duration)
	t.check(err)
	starts := t.history.where(func(e event) bool { return e.index == 0 || e.is("backup") })
	t.Until(duration+" have passed", func() bool { return len(starts) == 0 || time.Since(starts[len(starts)-1].at) >= d })
}

// timedWait returns the id of the root task's wait for a signal with a timeout, or "".
func (j job) timedWait() string {
	wait, _ := find(j.Steps, func(s script.Step) bool { return s.Kind == script.Expect && s.TimeoutSeconds > 0 })
	return wait.ID
}

// noteWait records whether that wait is under way. A backup follows.
func (j *activeJob) noteWait() {
	const parked = `SELECT count(*) FROM leasehold.run_waits WHERE run_id::text = $1 AND $2 = ANY (operations)`
	if wait := j.timedWait(); wait != "" && j.Number(parked, j.root().ID, wait) > 0 {
		j.history.add(event{kind: acted, job: j.name, verb: "see-wait"})
	}
}

// path returns the wait that leads to a request, if any, and whether it must have timed out.
func (j job) path(r script.Request) (wait string, late bool) {
	if r.Undoes != "" {
		return j.timedWait(), true
	}
	return j.call(r.Step).After, j.call(r.Step).Late
}

// otherPath looks for an effect that follows the other end of the request's wait.
func (j *activeJob) otherPath(r script.Request) (event, bool) {
	wait, late := j.path(r)
	return find(j.events(), func(e event) bool {
		otherWait, otherLate := j.path(e.request)
		return e.kind == executed && wait != "" && otherWait == wait && otherLate != late
	})
}

// judgeInputs adds the violations of the rules about waits and signals.
func (j *activeJob) judgeInputs() (found []violation) {
	events := j.events()
	for _, e := range events {
		other, both := j.otherPath(e.request)
		s, _ := find(j.Steps, func(s script.Step) bool { return s.ID == signalName(e.request) })
		switch {
		case e.kind == executed && both && other.index < e.index:
			found = append(found, violation{rule: onePath, event: e, earlier: other})
		case e.is("deny") && both && j.has("see-wait"):
			found = append(found, violation{rule: samePath, event: e, earlier: other})
		case e.is("send-signal") && s.Kind == script.Loop && !slices.ContainsFunc(events, func(x event) bool { return x.isEffect() && x.request == e.request }):
			found = append(found, violation{rule: signalHasEffect, event: e})
		}
	}
	return found
}
