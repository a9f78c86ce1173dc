package causes

import (
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/vocab"
)

// HTTP statuses.
const (
	firstErrorStatus = 400
	statusForbidden  = 403
	statusConflict   = 409
	statusLocked     = 423
)

// isRefusedAlone reports whether an unknown operation is resent because of a response to its own request, not because of an outage.
func isRefusedAlone(o dbquery.OperationFacts) bool {
	switch {
	case o.Basis == vocab.BasisInProgress: // the service accepted a job with HTTP 202, and each resend polls that job
		return !o.BasisFromQuery && o.Attempts > 1 && (o.ResponseStatus >= firstErrorStatus || o.ResponseHidden)
	case o.Basis != vocab.BasisNotExecuted:
		return false
	case o.Ended == endedWithoutRoute:
		return true
	case o.ResponseHidden:
		return !o.Pause.Until.After(o.Since)
	}
	return o.ResponseDenied || o.ResponseStatus == statusForbidden || o.ResponseStatus == statusConflict || o.ResponseStatus == statusLocked
}

// isBusy reports whether the last attempt was not executed because the service had locked the call's resource.
func isBusy(o dbquery.OperationFacts) bool {
	return o.Basis == vocab.BasisNotExecuted && o.ResponseStatus == statusLocked
}

// isOfOtherRelease reports whether a function tool has refused a call that was written for another signature.
func isOfOtherRelease(o dbquery.OperationFacts) bool {
	return o.HasSignature && o.Basis == vocab.BasisNotExecuted && isRefusedAlone(o) && (o.ResponseHidden || o.ResponseStatus == statusConflict)
}

func resendSummary(o dbquery.OperationFacts) string {
	if isOfOtherRelease(o) && o.ResponseHidden { // only the hidden HTTP status could tell a wrong signature from a busy resource
		return "call to " + o.Tool + " was written for another signature than the app's tool has, or its resource is busy"
	}
	if isOfOtherRelease(o) {
		return "call to " + o.Tool + " was written for another signature than the app's tool has"
	}
	return fmt.Sprintf("call to %s keeps being resent (attempt %d)%s", o.Tool, o.Attempts, endingOf(o))
}

// resendAdvice returns the advice for a call that keeps being resent. For an HTTP response, it suggests a rule that
// classifies the response as a rejection. That rule matches the body as well as the status, because a temporary fault
// can have the same status.
func resendAdvice(f dbquery.RunFacts, o dbquery.OperationFacts) string {
	if isOfOtherRelease(o) {
		return "The call is sent once the tools' process has the caller's signature. So finish the rollout, or deploy a tool that has the request's fields. " +
			"If no attempt has run the function, you can amend the request instead (leasehold operation amend)."
	}
	if o.HasSignature && o.Basis == vocab.BasisInProgress {
		return "An earlier attempt is still running in the Python app. If its calls need longer, raise the tool's timeout setting."
	}
	rule := "a rule for it to the tool's answers (errors for an MCP tool)"
	if o.ResponseStatus != 0 && !o.ResponseHidden {
		rule = fmt.Sprintf("a rule to the answers of an HTTP tool: {status: [%d], contains: [TEXT OF THE BODY], means: rejected}", o.ResponseStatus)
	}
	fix := "Fix what the response names"
	if o.Ended == endedWithoutRoute {
		fix = "Check the tool's url and method, and the route to its service"
	}
	return fix + orCancel(f) + " If it is a final refusal without any effect, add " + rule + "."
}
