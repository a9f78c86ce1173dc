package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// The answers with which an operator can supply a result for the call.
const (
	answerHappened = "happened"
	answerRefused  = "refused"
)

// answerStopped is the name in the database and in JSON of the answer that operators see as answerNotMadeSend. Both are accepted.
const (
	answerStopped     = "stopped"
	answerNotMadeSend = "not-made-send"
)

var answerMeanings = map[string]string{
	answerHappened: "The service has executed the call. It is recorded, and not sent.",
	answerRefused:  "The service had refused the call. It fails, and its workflow goes on to its fallback or its undos.",
	"send":         "Send the call with its idempotency key, so that the service ignores a repeat. Not for a call that it had refused.",
	answerStopped: "The service has neither this call nor a later one of its task. The call is sent as a new one, once you have confirmed the inputs " +
		"and answered for the family's other held calls. If its task has given it up, it fails instead. Later calls are sent without a question, " +
		"unless a lookup finds one or fails, a call is rejected, an agent has more calls in the same reply, " +
		"or another task of the family is still redoing lost steps, such as a parent whose undos wait for a child's.",
	"checked": "You have done what the question says. The task or tool leaves the recovery.",
	"repeated": "All of these are repeated, or there were none. Sends resume, and tasks that have only waited since the backup are released. " +
		"If a lost input comes again later, calls and undos without a lookup can be repeated.",
}

// Meaning says what an answer states, and what follows from it.
func (q RecoveryQuestion) Meaning(answer string) string {
	if answer == answerStopped && q.Subjects[0].Kind == dbquery.SubjectTask {
		return "For a task: it had made no further call in the lost period. It leaves the recovery, and its later calls are sent without a question, " +
			"unless a lookup finds one or fails."
	}
	return answerMeanings[answer]
}

// AnswerName returns the name under which operators see an answer.
func (RecoveryQuestion) AnswerName(answer string) string { return nameAnswers([]string{answer}) }

func nameAnswers(answers []string) string {
	names := slices.Clone(answers)
	if i := slices.Index(names, answerStopped); i >= 0 {
		names[i] = answerNotMadeSend
	}
	return strings.Join(names, ", ")
}

// SharedResultNote says how one result can serve several of the described calls, or is empty if none can.
func (q RecoveryQuestion) SharedResultNote() string {
	sharing := slices.DeleteFunc(slices.Clone(q.Subjects), func(s dbquery.Subject) bool { return s.Reads == "" || s.NeedsOwnResult })
	if len(sharing) < 2 {
		return ""
	}
	return "One result can serve several calls that do not need their own. Each workflow then gets that result as the service's response, " +
		"so give one only if the code discards it, or if it is true for all."
}

// ResultNote says what a described call needs as its result, or is empty.
func (RecoveryQuestion) ResultNote(s dbquery.Subject) string {
	switch {
	case s.Reads == "":
		return ""
	case s.NeedsOwnResult && s.NeedsResult:
		return "needs its own result: " + s.Reads
	case s.NeedsResult:
		return "needs a result: " + s.Reads
	case s.NeedsOwnResult:
		return "may need its own result: " + s.Reads
	}
	return "may need a result: " + s.Reads
}

// Title names the subjects and the finding.
func (q RecoveryQuestion) Title() string {
	if q.Subjects[0].TimingUncertain {
		q.Finding += ", and timing may have changed the path"
	}
	switch {
	case q.IsConfirmation():
		return "Have the lost inputs been repeated?"
	case q.Tool == "":
		return fmt.Sprintf("%d task(s) of %s: %s", len(q.Subjects), q.Workflow, q.Finding)
	case q.Workflow == "":
		return fmt.Sprintf("New calls to %s: %s", q.Tool, q.Finding)
	}
	return fmt.Sprintf("%d call(s) to %s in %s: %s", len(q.Subjects), q.Tool, q.Workflow, q.Finding)
}

const lookForRefusals = "A refused call leaves no effect, so also look for its fallback, and for undos of the task's earlier calls."

// findingAdvice maps each finding that recovery/question.sql can return to the advice that the operator is shown.
var findingAdvice = map[string]string{
	"no lookup": "Leasehold cannot look these calls up. Look for each request at the service. " + lookForRefusals,
	"not found": "The service does not have these calls, unless a retry of the task made them under another id. " + lookForRefusals,
	"id not found": "The service has nothing under these ids. But older code, a model, a retry or another order of signals may have used another id, other arguments or another tool, " +
		"so look for each request at the service. Of a call's other versions, only the nearest were looked up. " +
		"Ignore a request that another operation of the task already accounts for. " + lookForRefusals,
	"has a key": "If the service had refused one of these calls, say so now, or it may take effect beside its fallback or after the task's undos. " +
		"The others need no answer: they are sent with their idempotency keys once you confirm the inputs.",
	"id found": "The service has an effect under each of these ids, and happened takes its result. " +
		"First compare the requests if a model, a deploy, changed data or another order of signals may have made the workflow choose another.",
	"found": "The service has these calls, but they need a second operator, or a result that the workflow can read. If the tool has a list, repeating failover recover may supply that.",
	"accepted": "The service had accepted these calls, and no lookup shows that they have finished. If a job is still running, wait. " +
		"If it had finished and was then undone, it has happened: give a result with its remote id. It was refused only if it failed and left nothing behind.",
	"other effect": "The service has an effect of the same task that no call accounts for. leasehold failover audit lists it. " +
		"If it is this request, mark that operation succeeded with the effect's remote id. " +
		"Do not if it was undone before the task was retried: the retry would succeed on an effect that is gone. If it is this call's fallback, the call was refused.",
	"undone": "The service has an undo of these tasks, so they had failed or were cancelled. " +
		"If a task was cancelled, cancel it again before you answer, which starts its undos. Otherwise its call was refused.",
	"may have succeeded": "These tasks have now failed after a timeout, race or failed step, but may have succeeded in the lost period. " +
		"Look for their later steps at the services. If those have happened, do not retry the task. " +
		"Answer refused for its undo, and then give that up in the inbox.",
	"other version": "The service has a request under another version of each of these ids, which is their last part. If that request took effect, the call has happened. " +
		"If it was rejected and the workflow handled that, the call was refused. Send the call only if the new version was meant to follow it.",
	"rejected":        "The service has rejected a request under each of these ids.",
	"key conflict":    "The service has another request under each of these ids. Look for each request under other ids.",
	"in progress":     "The service is still working on these calls. The lookups are repeated, so you can wait.",
	"lookup failed":   "Each operation's history has the error. The lookups are repeated, so you can fix it and wait. Otherwise look for each request at the service. " + lookForRefusals,
	"other settings":  "The tool's settings have changed since the backup, so its lookup may ask in the wrong place. Look for each request at the service. " + lookForRefusals,
	"may be a repeat": "A task that is lost may have made the same call, and once_within has forgotten it. Look for each request at the service.",
	"forgotten intents": "once_within has forgotten the tasks that were created in the lost period, so each new call is held. " +
		"Answer once no client will repeat a call of that period. Such a repeat would then be sent.",
	"still running": "These tasks poll, sleep or are held up, and have made no write for a minute. You can wait: their next write is held. " +
		"Answer only for those that had made no further write in the lost period.",
	"waiting": "These tasks have repeated their lost steps, and now wait. If one got its signal or approval in the lost period, repeat that first.",
	"unrecorded effect": "The service has an effect of each task that no call accounts for. leasehold failover audit lists them. " +
		"If it is an undo, cancel the task, which starts all its undos. Otherwise repeat the signal or retry that had led to it, or correct it at the service.",
}

// resumableAdvice is added for a resumable tool, whose call can have done a part of its work.
const resumableAdvice = " This tool is resumable, so a call has happened only if its work is complete. " +
	"Otherwise let it be sent: it goes on with the work that is there. If you answer refused, remove its partial work yourself."

// The advice for a subject with TimingUncertain.
const (
	otherPath = " A timeout or a race may have ended otherwise than in the lost period, so these tasks may now be on another path. " +
		"One cause is a lost signal that was not repeated. " +
		"Look at the services for the effects of the other path, such as a shipment if a refund comes next. If there are none, answer as usual. "
	heldUndos = "Each further call or undo is held, and becomes a question: answer refused unless the service has it, " +
		"and give a refused undo up in the inbox. The task's status then does not show what it had done, so do not retry it."
)

func adviceFor(s dbquery.Subject, p dbquery.Progress) string {
	switch {
	case s.TimingUncertain && s.Kind == dbquery.SubjectTask:
		return findingAdvice[s.Finding] + otherPath + "If they exist, do not answer yet: cancel the task, which starts its undos. " + heldUndos
	case s.TimingUncertain:
		return findingAdvice[s.Finding] + otherPath + "If they exist, answer refused, so that this call fails and is not sent. " +
			"The workflow then goes on to its fallback or its undos. " + heldUndos
	case s.Kind != dbquery.SubjectInputs:
		return findingAdvice[s.Finding]
	}
	return fmt.Sprintf("The database has lost what it was told between %s and %s. "+
		"Repeat the signals, messages, approvals, denials, amendments, cancellations, task retries, settlements, stops and pauses that it had accepted. "+
		"A cancellation starts undos, so repeat one that kept the effects with --keep-effects. "+
		"To list those that came through the console, the API or /mcp, and the tasks that are lost, give the console's log to `leasehold failover inputs`. "+
		"Do not repeat a resend or an allow-repeat, which could cause its effect again. "+
		"Repeat signals as an operator, in each task's order, and with --accepted-at where you know the time. "+
		"Clients with a submitter's credentials may keep sending: their signals wait until you confirm. "+
		"They must not submit a lost task again, or signal it with start, because that repeats its effects. "+
		"Stop applications with an operator's credentials, because their signals count as repeats. "+
		"Before you cancel or retry a task, answer for the calls that it had made. "+
		"A wait for a signal times out only after you confirm, and a read-only call is sent only then. "+
		"So the calls that followed either come after the confirmation: repeat a cancellation that followed them then.",
		textfmt.Timestamp(p.Since), textfmt.Timestamp(p.Until))
}

// TickNotes has a sentence for each entry of LostTicks, and then says what to do about them.
func (r RecoveryState) TickNotes() (notes []string) {
	for _, t := range r.LostTicks {
		fate := "They were due after the old database's last heartbeat, and count as skipped."
		if t.MayHaveRun {
			fate = "They may have run on the old database."
		}
		notes = append(notes, fmt.Sprintf("Schedule %s has dropped %d tick(s) from %s to %s. %s",
			t.Schedule, t.Count, textfmt.Timestamp(t.First), textfmt.Timestamp(t.Last), fate))
	}
	if len(notes) > 0 {
		notes = append(notes, "Dropped ticks never fire. If one has had no effect at your services, make up for it with leasehold schedule trigger.")
	}
	return notes
}
