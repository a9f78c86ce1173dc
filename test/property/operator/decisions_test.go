//go:build suite

package operator_test

import (
	"slices"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
)

func about(verb string, o operation) event {
	return event{verb: verb, task: o.Task, tool: o.Tool, operation: o.ID, request: o.Request}
}

// decide lets an operation of the inbox go on. The operator looks at the service only where Leasehold
// says that the call may have been sent. Otherwise that care would hide a missing hold.
func (j *activeJob) decide(o operation) bool {
	effect, happened := j.effectOf(o)
	// An effect that was undone by hand in the lost history does not stand for a new call.
	happened = happened && (effect.operation == o.ID || !j.wasSettled(effect.effect))
	switch {
	case o.SettledAt != "":
		return false
	case j.denySettledUndo(o):
		return true
	case o.needsApproval() && j.dueAmount(o) != o.Request.Amount:
		return j.amend(o)
	case happened && (o.heldForLoss() || o.Status == "unknown"):
		return j.confirm(o, effect)
	case o.Status == "unknown", o.heldForLoss() && j.idIsTaken(o):
		return j.deny(o)
	case o.needsApproval() && j.pendingDecision(o) >= 0:
		return j.decideAgain(o)
	case o.needsApproval() && run{Task: o.Task}.isUndo() && j.keepsEffects():
		return j.deny(o)
	case o.needsAnswer():
		return j.answerUnsent(o)
	}
	return o.needsApproval() && j.do(about("approve", o), "operation approve", o.ID, "--digest", o.Digest)
}

// answerUnsent decides a held call that has not happened. If its task had gone on without it, it was refused or had timed out.
func (j *activeJob) answerUnsent(o operation) bool {
	for _, q := range j.questions().Questions {
		if s, asked := find(q.Subjects, func(s dbquery.Subject) bool { return s.ID == o.ID }); asked {
			answer := s.Answers[len(s.Answers)-1]
			if answer == "refused" || j.Kind != agentJob && len(j.unauditable()) > 0 {
				return j.deny(o)
			}
			return j.answer(q, answer, []dbquery.Subject{s})
		}
	}
	return false
}

// idIsTaken reports whether the service has executed another request under the operation's id.
func (j *activeJob) idIsTaken(o operation) bool {
	return slices.ContainsFunc(j.events(), func(e event) bool {
		return e.kind == executed && e.operation == o.ID && e.tool == o.Tool && e.request != o.Request
	})
}

// confirm records that a call has happened.
func (j *activeJob) confirm(o operation, effect event) bool {
	e := about("confirm", o)
	e.effect = effect.effect
	accepted := j.do(e, "operation resolve", o.ID, "--happened", "--remote-id", effect.effect, "--result", toJSON(recordOf(effect)))
	j.recorded[effect.effect] = accepted
	return accepted
}

// deny records that a call has not happened, and must not.
func (j *activeJob) deny(o operation) bool {
	if o.Status == "unknown" {
		return j.do(about("deny", o), "operation resolve", o.ID, "--did-not-happen", "--revision", strconv.Itoa(o.Revision))
	}
	return j.do(about("deny", o), "operation deny", o.ID, "--digest", o.Digest)
}

func (j *activeJob) amend(o operation) bool {
	amended := o.Request
	amended.Amount -= 10
	if o.Request.Undoes != "" {
		amended.Amount = j.dueAmount(o)
	}
	return j.do(about("amend", o), "operation amend", o.ID, "--digest", o.Digest, "--request", j.File(toJSON(amended)))
}

// resend tries the safe form first. The operator accepts a duplicate only of a call that is never
// undone, because a compensation would undo only one of the two effects.
func (j *activeJob) resend(o operation) bool {
	revision := "--revision=" + strconv.Itoa(o.Revision)
	return j.do(about("resend", o), "operation resend", o.ID, revision) ||
		j.call(o.Request.Step).Undo == "" && !o.heldForLoss() &&
			j.do(about("accept-duplicate", o), "operation resend", o.ID, revision, "--accept-duplicate")
}

// settle undoes by hand whatever a call of an ended run has done.
func (j *activeJob) settle(o operation) bool {
	effect, _ := j.effectOf(o)
	return j.settleAs(o, effect.effect)
}

func (j *activeJob) settleAs(o operation, effect string) bool {
	if j.isLive(o.Run) || o.Request.Undoes != "" || j.has("resend", "accept-duplicate") {
		return false
	}
	e := about("settle", o)
	e.effect = effect
	accepted := j.do(e, "operation settle", o.ID, "--external", "ticket", "--revision", strconv.Itoa(o.Revision))
	j.recorded[effect] = accepted
	return accepted
}

// cancelCaller cancels the run that waits for a call.
func (j *activeJob) cancelCaller(o operation) bool {
	return j.isLive(o.Run) && o.Request.Undoes == "" && j.actOnTask("cancel", o.Task)
}

func (j *activeJob) query(o operation) bool {
	return j.do(about("query", o), "operation query", o.ID)
}

func (j *activeJob) allowRepeat(o operation) bool {
	e := about("allow-repeat", o)
	e.effect = o.RemoteID
	return j.clientRepeats() && j.do(e, "operation allow-repeat", o.ID)
}

// decideByFilter is decide with a filter. That cannot give the workflow the result of a call that happened.
func (j *activeJob) decideByFilter(o operation) bool {
	if _, happened := j.effectOf(o); happened || o.Request.Undoes != "" || j.pendingDecision(o) >= 0 {
		return false
	}
	if o.needsReview() {
		return j.doByFilter("deny", o, "operation resolve", "--did-not-happen")
	}
	return o.needsApproval() && j.doByFilter("approve", o, "operation approve")
}

func (j *activeJob) denyByFilter(o operation) bool { return j.doByFilter("deny", o, "operation deny") }

func (j *activeJob) resendByFilter(o operation) bool {
	return j.doByFilter("resend", o, "operation resend") ||
		j.call(o.Request.Step).Undo == "" && j.doByFilter("accept-duplicate", o, "operation resend", "--accept-duplicate")
}

// doByFilter runs a command if its dry run lists only o. The history has no decision for any other
// operation, so the judge notices if the command lets one be sent.
func (j *activeJob) doByFilter(verb string, o operation, name string, args ...string) bool {
	name += " --tenant " + j.name // so that a dry run does not count as a success of the command
	args = append(args, "--tool", o.Tool, "--before", o.UpdatedAt.Add(time.Microsecond).Format(time.RFC3339Nano))
	preview := fromJSON[[]control.DecisionItem](j.must(name, append(args, "--dry-run")...))
	if len(preview) != 1 || string(preview[0].OperationID) != o.ID {
		return false
	}
	e := about(verb, o)
	e.job, e.recovery = j.name, j.recovering
	return j.history.attempt(e, func() bool {
		result := j.command(name, args...)
		return result.Code == 0 && len(fromJSON[[]control.DecisionItem](result.Out)) > 0
	})
}
