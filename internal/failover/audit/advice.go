package audit

import (
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbquery"
)

// IsWait reports whether a finding says only that a task waits for a signal. That signal may have been sent in the lost
// history. But every waiting task gets this finding, so the finding is no evidence of a loss.
func (d *Difference) IsWait() bool { return d.Verdict == auditSignal }

// Remedies returns advice for the operator: one line for each kind of finding that "failover questions" does not ask about.
func Remedies(found []*Difference) (lines []string) {
	counts := map[string]int{}
	for _, d := range found {
		if d.Verdict != auditOrphan || d.Task == "" {
			counts[d.Verdict]++
		}
	}
	for _, remedy := range []struct{ verdict, text string }{
		{auditOrphan, "effect(s) belong to lost or purged tasks. Submitting such a task again can repeat them"},
		{auditUndo, "effect(s) have an undo that cannot be looked up. That matters only if their task was cancelled or had failed in the lost period"},
		{auditSuccess, "task(s) have failed since the loss. Look for their later steps at the services before you retry them, or let their undos be sent"},
		{auditSignal, "wait(s) for a signal. Send one again if its task got it in the lost period"},
	} {
		if n := counts[remedy.verdict]; n > 0 {
			lines = append(lines, fmt.Sprintf("%s: %d %s", remedy.verdict, n, remedy.text))
		}
	}
	return lines
}

// LagAdvice says why a task has not yet repeated all its steps of the lost history, and what the operator can do about it.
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
		return "it has an effect that no call accounts for: answer the question about its held call"
	case "undone":
		return "the service has its undo, so it had failed or was cancelled: answer the question about its held call, or cancel it if it has none"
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
