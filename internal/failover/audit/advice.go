package audit

import (
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
)

// Remedies says once what the findings of each verdict ask of the operator.
func Remedies(found []*Difference) (lines []string) {
	const resolve = "leasehold operation resolve ID --happened --remote-id REMOTE --result JSON --reason WHY"
	const rejected = "the release sends these, but one with status unknown may still need review. If one was rejected and its workflow went on, deny it, so that the next audit shows what followed"
	for _, remedy := range []struct{ verdict, text string }{
		{MayHaveHappened, `look for each request ("leasehold operation show ID") at its service, also if its tool has a key. ` +
			"A model or code from before a deploy may have sent it with other arguments. If it took effect in either form: " + resolve},
		{auditNotListed, rejected},
		{auditNotFound, rejected},
		{auditUndo, "look for this undo at its service. If it is there, first record the task's calls that have happened, and audit again. Cancel the task only if the undo is there and this row stays"},
		{auditSuccess, "look for the task's later steps at the services before you retry it, or approve its undo"},
		{auditSignal, "if the task got this signal in the lost period, send it again now; after the release, its next calls would be repeated"},
	} {
		if slices.ContainsFunc(found, func(d *Difference) bool { return d.Verdict == remedy.verdict }) {
			lines = append(lines, remedy.verdict+": "+remedy.text)
		}
	}
	return lines
}

// LagAdvice says why a task is catching up, and what ends that.
func LagAdvice(l dbquery.Lag) string {
	switch l.Reason {
	case "runnable":
		return "it is running, or waits for a worker"
	case "sending":
		return "its call is under way"
	case "gate":
		return "its call waits for the gate"
	case "unaudited":
		return "no audit has looked up its held call, or shown its wait. A lookup before the time that the audit names does not count"
	case "approval":
		return "its call is safe to send again, and waits for its approver"
	case "unknown":
		return "its call has an unknown outcome: resolve it if it needs review"
	case "found":
		return "it has an effect that no call accounts for: record, approve or deny its held call, as the service had executed, not got or rejected it"
	case "undone":
		return "the service has its undo, so it had failed: deny its held call, or if that has happened, cancel the task and record the call"
	case "timed_out":
		return "it has failed after a timeout, race or failed step, but may have succeeded in the lost period: deny its undo if its later steps have happened, and otherwise approve it"
	case "keyed":
		return "the release sends its call with its key, and the next audit looks up what follows"
	case "ordered":
		return "the release covers this call, and the next audit shows the agent's next one"
	case "other_tool":
		return "it has a held call of another tool"
	case "repeat":
		return "its call waits for another with the same intent"
	case "timer":
		return "it waits for a timer that may have ended in the lost period"
	case "concurrency":
		return "it waits for the concurrency key of a task that is catching up"
	}
	return "it is paused, blocked or held: leasehold run show says why"
}
