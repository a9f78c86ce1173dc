package control

import (
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/text/textfmt"
)

// The answers with which an operator can supply a result for the call.
const (
	answerHappened = "happened"
	answerRefused  = "refused"
)

var answerMeanings = map[string]string{
	answerHappened: "The service has executed the call. It is recorded, and not sent.",
	answerRefused:  "The service had refused the call. It fails, and its workflow goes on to its fallback or its undos.",
	"send":         "Send the call with its idempotency key, so that the service ignores a repeat. Not for a call that it had refused.",
	"stopped":      "The task had stopped before this: the service has neither this call nor a later one. All are sent, but an agent's other calls of the same reply still need answers.",
	"checked":      "You have done what the question says. The task or tool leaves the recovery.",
	"repeated": "All of these are repeated, or there were none. Sends resume, and tasks that have only waited since the backup are released. " +
		"If a lost input comes again later, calls and undos without a lookup can be repeated.",
}

// Meaning says what an answer states, and what follows from it.
func (RecoveryQuestion) Meaning(answer string) string { return answerMeanings[answer] }

// Title names the subjects and the finding.
func (q RecoveryQuestion) Title() string {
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
		"so look for each request at the service. Ignore a request that another operation of the task already accounts for. " + lookForRefusals,
	"has a key": "If the service had refused one of these calls, say so now, or it may take effect beside its fallback or after the task's undos. " +
		"The others need no answer: they are sent with their idempotency keys once you confirm the inputs.",
	"id found": "The service has an effect under each of these ids, and happened takes its result. " +
		"First compare the requests if a model, a deploy, changed data or another order of signals may have made the workflow choose another.",
	"found": "The service has these calls, but they need a second operator, or a result that the workflow can read. If the tool has a list, repeating failover recover may supply that.",
	"accepted": "The service had accepted these calls, and no lookup shows that they have finished. If a job is still running, wait. " +
		"If it had finished and was then undone, it has happened: give a result with its remote id. It was refused only if it failed and left nothing behind.",
	"other effect": "The service has an effect of the same task that no call accounts for. leasehold failover audit lists it. " +
		"If it is this request, mark that operation succeeded with the effect's remote id. If it is this call's fallback, the call was refused.",
	"undone": "The service has an undo of these tasks, so they had failed or were cancelled. " +
		"If a task was cancelled, cancel it again before you answer. Otherwise its call was refused.",
	"may have succeeded": "These tasks have now failed after a timeout, race or failed step, but may have succeeded in the lost period. " +
		"Look for their later steps at the services. If those have happened, do not retry the task. " +
		"Answer refused for its undo, and then give that up in the inbox.",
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
		"If it is an undo, cancel the task. Otherwise repeat the signal or retry that had led to it, or correct it at the service.",
}

func adviceFor(s dbquery.Subject, p dbquery.Progress) string {
	if s.Kind != dbquery.SubjectInputs {
		return findingAdvice[s.Finding]
	}
	return fmt.Sprintf("The database has lost what it was told between %s and %s. "+
		"Repeat the signals, messages, approvals, denials, amendments, cancellations, task retries, settlements and pauses that it had accepted. "+
		"Keep each task's signals in their order, and send it no new one before them. "+
		"Before you cancel or retry a task, answer for the calls that it had made. "+
		"A task that waits for a read-only tool shows its later calls only after you confirm, so cancel it then.",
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
