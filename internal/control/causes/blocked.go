package causes

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// blockedCause returns the cause of a blocked run. Its advice begins with the remedies that send no call, such as a
// rollback. Wherever the advice mentions `run continue`, it also says what that command would do.
func blockedCause(f dbquery.RunFacts) *store.Cause {
	m := *f.Blocked
	d := cmp.Or(f.BlockedDetail, &protocol.MismatchDetail{})
	switch {
	case d.Retrying:
		return newCause(store.CauseBlocked, f.Since, strings.TrimSuffix(m.Reason+"; "+d.Error, "; "),
			"It is still retried, and goes on by itself when the error ends. If the error will not end, deploy code that handles it, or that fails the run "+
				"with workflow.Fail or PermanentError. A service's rejection fails it only if the code wraps that error, as with %w. "+cancelUndoes)
	case d.Crashed:
		return newCause(store.CauseBlocked, f.Since, m.Reason,
			"Find the crash in the logs of its workers or their app, and deploy a fix. "+IfContinued(m, d)+" "+cancelUndoes)
	case d.Signal != "":
		return newCause(store.CauseBlocked, f.Since, "signal "+d.Signal+" does not fit its type: "+d.Error,
			"Send it again with corrected data, for which its key is free, or deploy a type that reads it. Its wait does not time out meanwhile. "+IfContinued(m, d))
	case d.Error != "":
		cure := cmp.Or(cureOfRejection(d), "Roll back, or correct "+m.Requested+" and deploy.")
		return newCause(store.CauseBlocked, f.Since, m.Reason+"; "+d.Error, cure+" The run then goes on by itself. "+cancelUndoes)
	case m.Recorded == "":
		return newCause(store.CauseBlocked, f.Since, m.Reason, "Correct "+m.Requested+", and deploy. The run then goes on by itself.")
	}
	summary := "code does not fit the journal: " + m.Reason
	if len(d.Fields) > 0 {
		summary += " in " + strings.Join(d.Fields, ", ")
	}
	cure := cmp.Or(cureOfRejection(d), "Roll back to the code that wrote the journal, or put the change under a patch.")
	if d.Unreadable {
		cure = "Deploy a workflow whose type reads the stored value: roll back if that type has changed, or finish the rollout if a newer tool or worker wrote the value."
	}
	if d.Returned != "" {
		summary = d.Returned + ", which the workflow cannot read: " + m.Requested
		cure += " If the tool is wrong, as when it lacks a `return`, correct it, and let the type accept this value too: the call is not sent again."
	}
	return newCause(store.CauseBlocked, f.Since, summary, cure+" The run then goes on by itself. "+IfContinued(m, d))
}

// cureOfRejection returns the remedy for a call that did not fit its tool, or "" if the run has no such call.
func cureOfRejection(d *protocol.MismatchDetail) string {
	if d.Rejected == "" {
		return ""
	}
	return fmt.Sprintf("The tool's rejection is recorded, so a rollback is not enough. "+
		"Deploy a request that fits the tool, and raise the version of call %q. Runs in which that call has succeeded keep its result.", d.Rejected)
}

// IfContinued says what `run continue` would do to a blocked run. detail may be nil, because older rows lack it.
func IfContinued(m protocol.Mismatch, detail *protocol.MismatchDetail) string {
	d := cmp.Or(detail, &protocol.MismatchDetail{})
	skips := make([]string, len(d.Skips))
	for i, effect := range d.Skips {
		skips[i] = effect.String()
	}
	standing := "these skipped effects stand or may: " + strings.Join(skips, ", ")
	switch {
	case d.Retrying:
		return "It need not be continued: it is retried by itself."
	case d.Crashed:
		return "`run continue` gives it one more attempt. If that ends its worker too, it is blocked again."
	case m.Recorded == "":
		return "It cannot be continued: " + m.Reason + "."
	case d.Signal != "":
		return "`run continue` would drop the signals " + d.Signal + " that do not fit. The wait can then time out, which can fail the run and start its undos."
	case d.Unreadable:
		return "`run continue` would give the code an error or an empty field in place of " + m.Recorded + ", which can fail the run and start its undos."
	case d.Repeats:
		return "`run continue` needs --repeat-effects, because it may repeat an effect under a new name. It would send " + d.Sends + ", although " + standing + "."
	case d.Sends != "" && len(skips) > 0:
		return "`run continue` would send " + d.Sends + ", although " + standing +
			". Later calls are sent too. If you have moved and changed a skipped call, do not continue: it would take effect again."
	case d.Sends != "":
		return "`run continue` would send " + d.Sends + ", and skip " + m.Recorded + "."
	case len(skips) > 0:
		return "`run continue` would end the run as the current code does, although " + standing + "."
	case len(d.Fields) > 0:
		return "`run continue` would keep " + m.Recorded + " as it is, and never send the change of " + strings.Join(d.Fields, ", ") +
			". If you have inserted, removed or moved a call, do not continue: another call would get the recorded one's result."
	}
	return "`run continue` would go on with the current code, past " + m.Recorded + ". A changed call keeps its recorded outcome, and a new call is sent."
}
