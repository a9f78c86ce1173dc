//go:build suite && deploys

package python_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/python/internal/deploy"
)

// way is the operator's first response to an edit. Afterwards, the operator follows the advice of each blocked run.
type way string

const (
	rollBack     way = "rollback"
	deployFix    way = "fix"
	followAdvice way = "advice"
)

func newSubject(c deploy.Change, random *rand.Rand) *subject {
	s := &subject{Change: c, way: []way{rollBack, deployFix, followAdvice}[random.IntN(3)], byFilter: random.IntN(2) == 0}
	// A run that cannot be continued needs the code that wrote its journal, and that may be either release.
	s.remedies = []deploy.Workflow{c.Fixed, c.Old, c.New, c.Fixed}
	if s.way == rollBack {
		s.remedies = []deploy.Workflow{c.Old, c.Fixed, c.New, c.Fixed}
	}
	return s
}

// shown is a run as `run list`, `run show` or a dry run prints it.
type shown struct {
	Run     string                  `json:"run_id"`
	Blocked protocol.Mismatch       `json:"blocked"`
	Detail  protocol.MismatchDetail `json:"blocked_detail"`
	Cause   struct{ Advice string } `json:"cause"`
}

func (s shown) String() string { return fmt.Sprintf("%s %+v", s.Blocked, s.Detail) }

// operate acts until every task has ended.
func (tr *deployTrial) operate() {
	for _, o := range tr.orders {
		if o.way == followAdvice {
			o.wake(deploy.Waits)
		}
	}
	runs := tr.continueRuns(func(o *order) bool { return o.way == followAdvice })
	effects := map[*order]int{}
	for _, o := range tr.orders {
		effects[o] = len(tr.service.effects(o.task))
	}
	stuck := tr.stuck(runs)
	due := func(s *subject) bool { return s.way != followAdvice || stuck[s] }
	for round := range len(tr.subjects[0].remedies) {
		tr.roll(whole(tr.releaseOf(func(s *subject) deploy.Workflow {
			if !due(s) {
				return tr.stage.app.workflows[s.Old.Number]
			}
			next := s.remedies[0]
			s.remedies = s.remedies[1:]
			return next
		})))
		for _, o := range tr.orders {
			blocked := slices.ContainsFunc(runs, func(r liveRun) bool { return r.Order == o.task && r.Blocked })
			unmoved := (o.asleep || blocked) && o.earlier == effects[o]
			o.mustFit = round == 0 && o.way != followAdvice && unmoved
			o.wake(deploy.Waits)
		}
		tr.retryFailures()
		runs = tr.continueRuns(func(*order) bool { return true })
		if stuck = tr.stuck(runs); len(stuck) == 0 {
			return
		}
		due = func(s *subject) bool { return stuck[s] }
	}
	for _, r := range runs {
		tr.fault("never ends", tr.orders[r.Order], fmt.Sprintf("%+v %s", r, tr.show(r.ID)))
	}
}

// stuck returns the workflows that have an unfinished task, or one that a bug has failed.
func (tr *deployTrial) stuck(runs []liveRun) map[*subject]bool {
	stuck := map[*subject]bool{}
	for _, r := range runs {
		stuck[tr.orders[r.Order].subject] = true
	}
	for _, o := range tr.failedByBug() {
		stuck[o.subject] = true
	}
	return stuck
}

// failedByBug returns the tasks that a bug may have failed, and that have undone nothing.
func (tr *deployTrial) failedByBug() (failed []*order) {
	for _, e := range tr.endings() {
		o := tr.orders[e.Task]
		if o.New.HasBug() && e.Status == "failed" && !e.planned() && !slices.ContainsFunc(tr.effectsOf(o), func(e effect) bool { return e.undo }) {
			failed = append(failed, o)
		}
	}
	return failed
}

func (tr *deployTrial) retryFailures() {
	for _, o := range tr.failedByBug() {
		if !tr.stage.codeOf(o).HasBug() {
			tr.figures["retries"]++
			tr.act(o, "task", "retry", o.task)
		}
	}
}

// act runs a command that must succeed.
func (tr *deployTrial) act(o *order, args ...string) {
	if result := tr.command(append(args, "--actor", tester.Name, "--reason", tester.Reason)...); result.Code != 0 {
		tr.fault("refused command", o, fmt.Sprint(args, ": ", result.Errors, result.Out))
	}
}

func (tr *deployTrial) show(run string) (s shown) {
	tr.must(json.Unmarshal([]byte(tr.command("run", "show", run).Must(tr.t)), &s))
	return s
}

// continueRuns continues the blocked runs of some tasks for as long as their causes advise it. It returns the unfinished runs.
func (tr *deployTrial) continueRuns(selects func(*order) bool) (runs []liveRun) {
	type permission struct {
		run      string
		mismatch protocol.Mismatch
	}
	given := map[permission]bool{}
	looping := map[string]bool{}
	for acted := true; acted; {
		runs = tr.settle()
		var blocked []shown
		tr.must(json.Unmarshal([]byte(tr.command("run", "list", "--cause", "blocked", "--limit", "500").Must(tr.t)), &blocked))
		advised := map[string][]pending{} // by workflow
		for _, r := range runs {
			o := tr.orders[r.Order]
			if !r.Blocked || !selects(o) || looping[r.ID] {
				continue
			}
			i := slices.IndexFunc(blocked, func(s shown) bool { return s.Run == r.ID })
			if i < 0 {
				tr.fault("blocked run is not listed", o, tr.show(r.ID).String())
				continue
			}
			s := blocked[i]
			switch p := (permission{r.ID, s.Blocked}); {
			case !strings.Contains(s.Cause.Advice, "run continue"):
			case given[p]:
				looping[r.ID] = true
				tr.fault("continue loops", o, s.String())
			default:
				given[p] = true
				advised[o.workflow()] = append(advised[o.workflow()], pending{o, s})
			}
		}
		for _, group := range advised {
			if !group[0].byFilter || !tr.continueByFilter(group) {
				for _, p := range group {
					tr.continueByID(p)
				}
			}
		}
		acted = len(advised) > 0
	}
	return runs
}

// pending is a blocked run that the operator is about to continue.
type pending struct {
	*order

	shown shown
}

// accept notes what the operator has seen before continuing a run. A call that is sent again only because its tool
// has another name must be marked as a repeat.
func (tr *deployTrial) accept(o *order, s shown) {
	o.accepted = append(o.accepted, s)
	_, request, _ := strings.Cut(s.Detail.Sends, ", request ")
	gone := func(e protocol.SkippedEffect) bool {
		return strings.HasPrefix(s.Blocked.Recorded, fmt.Sprintf("Call %q", e.StepID)) && !slices.Contains(tr.stage.codeOf(o).Tools, e.Tool)
	}
	if request != "" && strings.HasSuffix(s.Blocked.Recorded, request) && slices.ContainsFunc(s.Detail.Skips, gone) && !s.Detail.Repeats {
		tr.fault("repeat is not marked", o, s.String())
	}
}

func (tr *deployTrial) continueByID(p pending) {
	args := []string{"run", "continue", p.shown.Run}
	s := tr.show(p.shown.Run)
	if s.Detail.Repeats {
		if result := tr.command(append(args, "--reason", tester.Reason)...); result.Code != 4 {
			tr.fault("repeat without its flag", p.order, fmt.Sprint("exit code ", result.Code))
		}
		args = append(args, "--repeat-effects")
	}
	tr.accept(p.order, s)
	tr.figures["continues by id"]++
	tr.act(p.order, args...)
}

// continueByFilter continues the runs of one workflow, and accepts what the dry run lists. It does nothing,
// and returns false, unless the dry run has exactly those runs.
func (tr *deployTrial) continueByFilter(group []pending) bool {
	args := []string{"run", "continue", "--workflow", group[0].workflow()}
	if slices.ContainsFunc(group, func(p pending) bool { return strings.Contains(p.shown.Cause.Advice, "--repeat-effects") }) {
		args = append(args, "--repeat-effects")
	}
	result := tr.command(append(args, "--dry-run", "--reason", tester.Reason)...)
	var items []shown
	if json.Unmarshal([]byte(result.Out), &items) != nil {
		tr.fault("no continue by filter", group[0].order, result.Errors)
		return false
	}
	listed := map[string]shown{}
	for _, item := range items {
		listed[item.Run] = item
	}
	for _, p := range group {
		if listed[p.shown.Run].Blocked != p.shown.Blocked {
			tr.fault("wrong dry run", p.order, fmt.Sprintf("it lacks %s: %s", p.shown, result.Out))
			return false
		}
	}
	if len(items) > len(group) {
		return false
	}
	for _, p := range group {
		tr.accept(p.order, listed[p.shown.Run])
	}
	tr.figures["continues by filter"] += len(group)
	tr.act(group[0].order, args...)
	return true
}
