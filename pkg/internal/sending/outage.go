package sending

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// statusOf returns the HTTP status in an outcome's evidence, or 0.
func statusOf(o tools.Outcome) int {
	var response struct {
		Status int `json:"status"`
	}
	_ = json.Unmarshal(o.Answer, &response) // not every adapter has a status
	return response.Status
}

// isDenied reports whether an outcome's evidence says that its response means 403 under another status.
func isDenied(o tools.Outcome) bool {
	var response struct {
		Denied bool `json:"denied"`
	}
	_ = json.Unmarshal(o.Answer, &response) // only some presets of the HTTP adapter set it
	return response.Denied
}

// pauseReason says why a tool is paused, without quoting the service's response. The reason is also shown on other
// tasks that wait for the tool, and the response may contain a value that this call's data policy hides.
func pauseReason(v Verdict, o tools.Outcome) string {
	if v.Kind == tools.NotSent {
		return v.Detail
	}
	if v.Status.Final() {
		return ""
	}
	reason := "several calls in a row have an unknown outcome"
	if v.Kind == tools.NotExecuted {
		reason = "a call was not executed"
	}
	if status := statusOf(o); status >= http.StatusMultipleChoices {
		return fmt.Sprintf("HTTP %d %s: %s", status, http.StatusText(status), reason)
	}
	return reason
}

// strands reports whether an attempt with an unknown outcome counts towards a pause of its tool.
func strands(c tools.Capabilities, attempt int) bool {
	if c.Attempts > 0 || c.Repeatable {
		// An outage would use up the limited attempts of every call, or make quick resends flood the service. So count a first attempt.
		// Do not count a resend. A few bad requests that fail on every resend would keep a healthy tool paused.
		return attempt <= 1
	}
	return !resendsByItself(c)
}

// resendsByItself reports whether the reconciler would resend an unknown call without an operator. It assumes that the run is
// live and that any query finds no effect. If it is true, an outage of the tool only delays calls, and does not fail them.
func resendsByItself(c tools.Capabilities) bool {
	f := tools.Facts{Basis: tools.Unknown, RunLive: true, RetentionLeft: time.Duration(c.RetentionMS)*time.Millisecond - c.MaxRequest()}
	if tools.Converge(c, f).Do == tools.ActionQuery {
		f.Asked = tools.Absent
	}
	return tools.Converge(c, f).Do == tools.ActionResend
}

func isBusy(o tools.Outcome) bool {
	return o.Kind == tools.NotExecuted && statusOf(o) == http.StatusLocked
}

// isWithheld reports whether the adapter has kept a request from a service that is up, until that request or the tool's
// entry is corrected.
func isWithheld(o tools.Outcome) bool {
	return o.Kind == tools.NotSent && (o.Ended == tools.EndedWithMisfit || o.Ended == tools.EndedWithUnmatchedRule)
}

// requestScoped reports whether an unexecuted request should back off alone
// instead of pausing its tool.
func requestScoped(o tools.Outcome, attempt int) bool {
	if o.Kind != tools.NotExecuted {
		return isWithheld(o)
	}
	if o.Ended == tools.EndedWithoutRoute { // the route may be missing only for this request's URL
		return true
	}
	if o.RetryAfter > 0 { // Retry-After applies to the whole tool, unless the response says that one resource is locked.
		return isBusy(o)
	}
	if isDenied(o) {
		return true
	}
	switch statusOf(o) {
	case http.StatusForbidden, http.StatusConflict, http.StatusLocked:
		return true
	case http.StatusUnauthorized, http.StatusProxyAuthRequired, http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return false
	}
	// For any other status, a first attempt pauses the tool, and a resend backs off alone. Otherwise a few bad
	// requests that fail on every resend would keep a healthy tool paused.
	return attempt > 1
}
