package httptool

import (
	"net/http"

	"github.com/leasehold/leasehold/pkg/tools"
)

// endedHeader says how the function of a Python app ended without a result.
const endedHeader = "Leasehold-Ended"

// bugHeader marks an exception as a programming error.
const bugHeader = "Leasehold-Bug"

// unansweredHeader marks an exception that says that the function has stopped waiting for a response, or has lost it.
const unansweredHeader = "Leasehold-Unanswered"

// runningHeader marks a function that has reached its limit, and cannot be stopped.
const runningHeader = "Leasehold-Still-Running"

// addEnding adds to an unknown outcome how its call ended.
func (s *spec) addEnding(o *tools.Outcome, x response) {
	switch {
	case x.Err != nil:
		if x.Took >= s.timeout {
			o.Ended = tools.EndedByTimeout
		}
	case s.python:
		s.addPythonEnding(o, x.Header)
	case isServiceError(x.Status) && !x.Proxied:
		o.Ended = tools.EndedWithError
	}
}

// addPythonEnding relies only on the header. Behind a proxy's 500, the function may still be running.
func (s *spec) addPythonEnding(o *tools.Outcome, header http.Header) {
	switch header.Get(endedHeader) {
	case "raised":
		o.Ended = tools.EndedWithError
		if header.Get(bugHeader) != "" {
			o.Ended = tools.EndedWithBug
		}
		o.Unanswered = header.Get(unansweredHeader) != ""
		setDetail(o, "the function raised an error")
	case "returned":
		o.Ended = tools.EndedWithBadResult
		setDetail(o, "the function returned a value that cannot be stored")
	case "limit":
		setDetail(o, "the function gave no result") // the sender adds the timeout
		o.Ended = tools.EndedByTimeout
		if s.caps.Repeatable && !s.caps.ReadOnly && header.Get(runningHeader) != "" {
			setDetail(o, "the function is a plain def, and is still running after its limit")
			o.Ended = tools.EndedWithoutStop
		}
	}
}

// setDetail replaces a detail that names the HTTP status, which means nothing to the author of a function.
func setDetail(o *tools.Outcome, words string) {
	o.Detail = words
	o.OwnDetail = words
}

// isServiceError reports whether a status is taken as an error from the service itself: 400 to 501, except 408. A
// status of 502 or above can also come from a gateway that cannot reach the service.
func isServiceError(status int) bool {
	return status >= http.StatusBadRequest && status < http.StatusBadGateway && status != http.StatusRequestTimeout
}
