//go:build ci

package spec

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/internal/db/dbquery"
)

// restoreSituation is a step that calls the database after a loss, with the facts that decide its outcome there.
// One behaviour stands for all scenarios that agree in those facts.
type restoreSituation struct {
	situation
	question

	tool                                     string
	stage                                    stage
	task                                     task
	hold                                     holdState
	answer                                   answers
	inRecovery, isCertain, hasKey, hasLookup bool
	awaitsResend, wasReleased, isEarly       bool
}

func (s *restoreScenario) situationOf(w *restoreWorld, by step) (restoreSituation, bool) {
	if w.stage < restored || by.outcome == beyondBounds {
		return restoreSituation{}, false
	}
	if w.calls[1].status != unplanned && w.calls[by.call].status.isFinal() && by.name != "store" {
		by.call = 1 // the steps of the task concern its open call
	}
	r := &w.calls[by.call].row
	x := restoreSituation{hold: r.failover, hasKey: s.lostKeyExpiry(r, w.recovery) > 0}
	tool, _, _ := strings.Cut(s.name, "/")
	switch _, isRecovery := restoreStatements[by.name]; {
	case by.name == "tick":
		// A tick counts if it can change a question.
		if w.lostSendsLeft != 1 && s.lostKeyExpiry(r, w.recovery) != 1 || !r.isOpen() || w.stage == restored {
			return x, false
		}
	case !isRecovery:
		// A sender's step counts if the restore affects it.
		general, counts := s.scenario.situationOf(&w.world, by)
		x.situation, x.wasReleased = general, r.wasReleased && general.conclusion.status == failed
		if general.conclusion.status == failed {
			x.tool = tool
		}
		x.actor, x.claimed, x.inFlight = owner, false, false
		return x, counts && (r.failover != noHold || x.wasReleased || by.outcome == gateClosed)
	}
	x.step, x.situation.status = step{name: by.name, outcome: by.outcome}, r.status
	x.question, x.answer, x.awaitsResend = s.callQuestion(r, w.recovery), r.answer, r.awaitsResend()
	x.stage, x.inRecovery, x.isCertain, x.hasLookup = w.stage, w.inRecovery, s.hasCertainID(r), r.needsLookup
	x.isEarly = r.needsLookup && w.lostSendsLeft > 0 && by.outcome == string(kinds[absent])
	x.task = task{phase: w.task.phase, waitLeft: min(w.task.waitLeft, 1), postponed: w.task.postponed, wasOverdue: w.task.wasOverdue}
	if by.name == "plan" || by.name == "failover recover" || by.name == "answer send" { // these decide when a hold starts
		x.tool, x.isCertain = tool, s.workflow == planWorkflow
	}
	return x, true
}

func (d *database) replayRestore(t *testing.T, s *restoreScenario, moves []move[restoreWorld]) {
	t.Helper()
	d.trials++
	x := &restoreTrial{trial: &trial{database: d, ctx: t.Context(), scenario: s.scenario, tool: fmt.Sprint("tool-", d.trials)}, rules: s}
	x.emptyDatabase()
	for i, m := range moves {
		x.move, x.after = move[world]{step: m.step, from: m.from.world, to: m.to.world}, m.to
		statement := restoreStatements[m.name]
		if general := statements[m.name]; statement == nil && general != nil {
			statement = func(x *restoreTrial) error { return general(x.trial) }
		}
		if m.from.stage == lostPeriod && m.name == "signal" {
			x.lostSignalAt = x.now()
		}
		if statement == nil || m.from.stage == lostPeriod && m.name != "tick" {
			continue
		}
		diff := cmp.Diff(m.databaseOutcome(), outcomeOf(statement(x)))
		// TestSQLFollowsTheModel compares the steps before the loss.
		if m.to.stage > restored {
			diff += x.compareRecovery(i == len(moves)-1)
		}
		if diff != "" {
			t.Fatalf("(-model +database):\n%s\nafter:%s", diff, describe(moves[:i+1]))
		}
	}
}

// recoveryView is what the model and the database must agree on after a loss.
type recoveryView struct {
	InRecovery, Ended bool
	Calls             [2]heldView
}

type heldView struct {
	Row view
	// Holds are those that have started. Postponed is the time until the hold "failover" starts.
	Holds     string
	Postponed timer
	Finding   string
	Answers   string
}

var (
	findings = []string{
		pending: "pending", onlyIDFound: "id found", hasKey: "has a key", wasRejected: "rejected", lookupFailed: "lookup failed",
		notFound: "not found", idNotFound: "id not found", noLookup: "no lookup",
	}
	answerNames = []string{"happened", "refused", "send", "stopped"}
)

func (s *restoreScenario) view(w *restoreWorld) recoveryView {
	v := recoveryView{InRecovery: w.inRecovery, Ended: w.stage == inputsConfirmed && !w.inRecovery}
	for i := range w.calls {
		r := &w.calls[i].row
		if r.status == unplanned {
			continue
		}
		q := s.callQuestion(r, w.recovery)
		var holds, offered []string
		if r.failover == started {
			holds = append(holds, "failover")
		}
		if r.needsLookup {
			holds = append(holds, "lookup")
		}
		for bit, name := range answerNames {
			if q.answers&(1<<bit) != 0 {
				offered = append(offered, name)
			}
		}
		v.Calls[i] = heldView{s.scenario.view(r, false), strings.Join(holds, " "), r.startsIn, findings[q.finding], strings.Join(offered, " ")}
	}
	return v
}

const (
	recoverySQL = `SELECT f.remain, l.released AND NOT f.remain
  FROM leasehold.lost_history l, (SELECT EXISTS (SELECT FROM leasehold.failover_tasks)) f(remain)`
	holdsSQL = `SELECT array_to_string(leasehold.holds_of($1), ' '), coalesce((
    SELECT least(round(extract(epoch FROM starts_at - now()) / 60), 127)::integer
    FROM leasehold.operation_holds WHERE operation_id = $1 AND starts_at > now()), 0)`
)

// compareRecovery skips a change whose views have agreed before, unless it ends the behaviour.
func (x *restoreTrial) compareRecovery(isLast bool) string {
	want := x.rules.view(&x.after)
	change := recoveryChange{x.scenario.name, x.step, x.seen, want}
	x.seen = want
	if x.comparedRecoveries[change] && !isLast {
		return ""
	}
	x.comparedRecoveries[change] = true
	var got recoveryView
	check(x.probe.QueryRow(x.ctx, recoverySQL).Scan(&got.InRecovery, &got.Ended))
	subjects := x.subjects()
	for i, op := range x.ops {
		if op.id == "" {
			continue
		}
		v := &got.Calls[i]
		v.Row = x.view(op.id)
		if !x.to.calls[i].status.isFinal() {
			check(x.probe.QueryRow(x.ctx, holdsSQL, string(op.id)).Scan(&v.Holds, (*int8)(&v.Postponed)))
		}
		if at := slices.IndexFunc(subjects, func(s dbquery.Subject) bool { return s.Operation() == op.id }); at >= 0 {
			v.Finding, v.Answers = subjects[at].Finding, strings.Join(subjects[at].Answers, " ")
		}
	}
	return cmp.Diff(want, got)
}

type recoveryChange struct {
	scenario string
	by       step
	from, to recoveryView
}
