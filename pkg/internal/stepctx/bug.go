package stepctx

import (
	"cmp"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// BugError marks a programming error that the engine has found. Kind says what it is, and quotes no value.
type BugError struct {
	Kind string
	Err  error
	// Unreadable is set if a step's type cannot read the JSON of its own result.
	Unreadable bool
}

func (e *BugError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *BugError) Unwrap() error { return e.Err }

// LeaseholdJournalName returns the type's name in journals. It must never change.
func (*BugError) LeaseholdJournalName() string { return "leasehold.BugError" }

// appError is an exception that has left a Python workflow.
type appError interface {
	error
	AppBug() string
	AppTraceback() string
}

// maxBugText bounds an error and a traceback, which are journaled each time that the blocked run is tried again.
const maxBugText = 4 << 10

// DescribeBug returns the mismatch with which to block a run whose workflow returned err. ok is false unless err is a
// programming error. The mismatch has no recorded step, so an operator cannot let the run continue past it.
func DescribeBug(workflow string, err error) (m protocol.Mismatch, d protocol.MismatchDetail, ok bool) {
	var kind string
	if bug, ok := errors.AsType[*BugError](err); ok {
		kind = bug.Kind
	}
	if app, ok := errors.AsType[appError](err); ok {
		kind = cmp.Or(app.AppBug(), kind)
	}
	if kind == "" {
		return m, d, false
	}
	return protocol.Mismatch{Reason: "the code has a bug: " + kind, Requested: "workflow " + workflow}, DescribeError(err), true
}

// DescribeError returns the text and the traceback of an error that blocks a run.
func DescribeError(err error) (d protocol.MismatchDetail) {
	if app, ok := errors.AsType[appError](err); ok {
		traceback := app.AppTraceback()
		d.Error = err.Error()
		d.Traceback = traceback[max(len(traceback)-maxBugText, 0):]
	} else {
		// The stack of a panic follows the first line.
		d.Error, d.Traceback, _ = strings.Cut(err.Error(), "\n")
	}
	d.Error = redact.Error(d.Error)
	d.Traceback = redact.Error(d.Traceback)
	d.Error = d.Error[:min(len(d.Error), maxBugText)]
	d.Traceback = d.Traceback[:min(len(d.Traceback), maxBugText)]
	return d
}
