//go:build suite && deploys

package python_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/python/internal/deploy"
)

// effect is an entry of the service's log.
type effect struct {
	name, note, currency string
	undo                 bool
	// key is the operation's id.
	key string
}

func (tr *deployTrial) effectsOf(o *order) (effects []effect) {
	tr.service.mu.Lock()
	defer tr.service.mu.Unlock()
	for _, a := range tr.service.log {
		if a.task == o.task {
			text, undo := strings.CutPrefix(a.name, "undo ")
			parts := strings.Split(text, "/")
			effects = append(effects, effect{parts[0], parts[1], parts[2], undo, a.key})
		}
	}
	return effects
}

// ending is the state of a task's latest run. Text is its result or failure.
type ending struct{ Task, Status, Text string }

func (e ending) planned() bool {
	return e.Status == "failed" && strings.Contains(e.Text, deploy.PlannedFailure)
}

func (tr *deployTrial) endings() []ending {
	rows, err := tr.Probe.Query(tr.Ctx, `SELECT t.task_id, r.status, concat(r.result, r.failure)
		FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id WHERE t.task_id = r.input ->> 'task' ORDER BY 1`)
	tr.must(err)
	endings, err := pgx.CollectRows(rows, pgx.RowToStructByPos[ending])
	tr.must(err)
	return endings
}

// judgeEffects reads the service's log, each task's result, and what the product showed before each `run continue`.
func (tr *deployTrial) judgeEffects() {
	for _, e := range tr.endings() {
		o := tr.orders[e.Task]
		made := map[string][]effect{}
		undone := map[string]int{}
		for _, effect := range tr.effectsOf(o) {
			tr.figures["effects"]++
			if effect.note == "" || strings.HasSuffix(effect.note, "JPY") != (effect.currency == "JPY") {
				tr.fault("dropped field", o, fmt.Sprintf("%+v", effect))
			}
			if effect.undo {
				undone[effect.name]++
			} else {
				made[effect.name] = append(made[effect.name], effect)
			}
		}
		tr.judgeRepeats(o, made)
		switch {
		case e.Status == "succeeded" && !o.Old.Fails, e.planned():
			tr.judgeLosses(o, e, made)
			tr.judgeUndos(o, made, undone)
		case len(undone) > 0:
			tr.fault("undone", o, fmt.Sprintf("%v: %+v", undone, e))
		case e.Status != "running":
			tr.fault("wrong ending", o, fmt.Sprintf("%+v", e))
		}
	}
}

// judgeRepeats allows a second effect only if the operator was shown the first as one that the code skips.
func (tr *deployTrial) judgeRepeats(o *order, made map[string][]effect) {
	for _, effects := range made {
		for _, earlier := range effects[:len(effects)-1] {
			if o.sawSkipped(earlier) {
				tr.figures["repeats that were shown"]++
			} else {
				tr.fault("repeated", o, fmt.Sprintf("%+v; shown: %s", effects, o.accepted))
			}
		}
	}
}

func (o *order) sawSkipped(e effect) bool {
	return slices.ContainsFunc(o.accepted, func(s shown) bool {
		return slices.ContainsFunc(s.Detail.Skips, func(skip protocol.SkippedEffect) bool { return string(skip.OperationID) == e.key })
	})
}

// toldPattern matches an entry of a trace: a call, and what it returned.
var toldPattern = regexp.MustCompile(`(item\d+)=\[(?:receipt of (item\d+)/)?[^\]]*\]`)

// judgeLosses requires the effect of each call that the code has passed, and of each that is in both releases.
func (tr *deployTrial) judgeLosses(o *order, e ending, made map[string][]effect) {
	old, edited := o.Old.Calls(), o.New.Calls()
	told := map[string]string{}
	for _, entry := range toldPattern.FindAllStringSubmatch(e.Text, -1) {
		told[entry[1]] = entry[2]
	}
	for name := range old {
		if _, kept := edited[name]; kept && told[name] == "" {
			told[name] = ""
		}
	}
	for name, receipt := range told {
		switch {
		case receipt == name && len(made[name]) > 0:
		case receipt != name && len(made[receipt]) > 0 && o.mayTakeOutcome(name, receipt):
			tr.figures["losses that were shown"]++
		default:
			tr.fault("lost", o, fmt.Sprintf("%s got the receipt of %q: %s; shown: %s", name, receipt, e.Text, o.accepted))
		}
	}
}

// mayTakeOutcome reports whether a call may have the outcome of a recorded one. The operator must have seen that
// their names differ, and the code must not have passed a wait since the recorded one.
func (o *order) mayTakeOutcome(call, recorded string) bool {
	stretches := func(name string) (found []int) {
		for _, w := range []deploy.Workflow{o.Old, o.New} {
			if c, ok := w.Calls()[name]; ok {
				found = append(found, c.Stretch)
			}
		}
		return found
	}
	return slices.Min(stretches(call)) <= slices.Max(stretches(recorded)) &&
		slices.ContainsFunc(o.accepted, func(s shown) bool { return slices.Contains(s.Detail.Fields, "/name") })
}

// judgeUndos requires one undo for each effect that declared one if the task has failed on purpose, and otherwise none.
func (tr *deployTrial) judgeUndos(o *order, made map[string][]effect, undone map[string]int) {
	calls := o.Old.Calls()
	maps.Copy(calls, o.New.Calls())
	for name, call := range calls {
		want := 0
		if o.Old.Fails && call.Undo {
			want = len(made[name])
		}
		if undone[name] != want {
			tr.fault("wrong undos", o, fmt.Sprintf("%s was undone %d times, want %d", name, undone[name], want))
		}
	}
}
