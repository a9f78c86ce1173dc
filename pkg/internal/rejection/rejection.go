// Package rejection reads how a tool or a model refuses a request. For HTTP, it parses the Retry-After header. For Go
// functions, it defines the errors which say that a request has had no effect, or has not finished. Function tools and
// the stubs of workflowtest read those errors in the same way.
package rejection

import (
	"encoding/json"
	"errors"
	"time"
)

// Error is the reason for a rejection.
type Error string

func (e Error) Error() string { return string(e) }

// NotExecuted says that a request may be sent again after a delay.
type NotExecuted struct {
	Reason string
	After  time.Duration
	// Busy is set if the reason concerns only this request, so the tool's other calls may go on.
	Busy bool
}

func (e NotExecuted) Error() string { return e.Reason }

// InProgress says that the service has accepted a request, and should be polled after a delay.
type InProgress struct {
	RemoteID string
	After    time.Duration
}

func (InProgress) Error() string { return "the service accepted the request and has not finished" }

// Is reports whether err is or wraps an [Error].
func Is(err error) bool {
	_, ok := As[Error](err)
	return ok
}

// As returns the E that err is or wraps. Unlike errors.As, it ignores an E that is joined with another error, because
// the other error may mean that the request has had an effect.
func As[E error](err error) (found E, ok bool) {
	for ; err != nil && !ok; err = errors.Unwrap(err) {
		found, ok = err.(E) //nolint:errorlint // errors.As would look into joined errors
	}
	return found, ok
}

// misfit is the result of a call whose request did not fit a function tool's input type. The member $misfit distinguishes this
// result from the function's own rejections. Its value must be a string, because workflows decode the result as a map of strings.
type misfit struct {
	Error string `json:"error"`
	Part  string `json:"$misfit"`
}

// Misfit returns the result for a request that cannot be decoded.
func Misfit(reason string) json.RawMessage {
	result, _ := json.Marshal(misfit{reason, "request"}) // strings always encode
	return result
}

// IsMisfit reports whether a result comes from [Misfit].
func IsMisfit(result json.RawMessage) bool {
	var m misfit
	return json.Unmarshal(result, &m) == nil && m.Part == "request"
}
