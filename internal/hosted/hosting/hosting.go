// Package hosting is what the engine and the worker offer to code that requests its steps, and does not use a workflow.Run:
// a Python app, or a Go agent framework. Package requests serves such code. None of it is public API.
package hosting

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// HoldUnwanted is the Hold with which an agent registers a call that it is about to withdraw. The NUL keeps it apart from the
// names that workflows use.
const HoldUnwanted = "\x00unwanted"

// Type describes a Python type to the engine, which would use reflection for a Go type. Fields has the paths of its JSON
// fields, such as "items.*.price".
type Type struct {
	Name   string   `json:"name"`
	Fields []string `json:"fields"`
	// Required says that null does not fit.
	Required bool `json:"required"`
}

// MisfitError says why a value does not fit its Type. Only Problem may quote the value.
type MisfitError struct {
	Field   string `json:"field"`
	Problem string `json:"problem"`
}

func (e *MisfitError) Error() string { return e.Problem }

// FieldHistory lists the other forms in which an earlier version of the app may have written a field of a request. It may have
// omitted the field, if its value is Default. It may also have named the field by one of Aliases.
type FieldHistory struct {
	// Path is like "/items/*/price". The star stands for each item of an array, or each member of a dict.
	Path    string          `json:"path"`
	Default json.RawMessage `json:"default"`
	Aliases []string        `json:"aliases"`
}

// Step has what the engine must know about a step of an app, such as its result type. A Go workflow supplies its types
// as type parameters instead.
type Step struct {
	Result Type
	// Signature and UndoSignature are set for the call of a Python function tool. They are the digests of the signatures of the
	// tool and its undo, as the workflow's code has them.
	Signature, UndoSignature string
	// AttemptsEnded is set for a local step whose first attempts were started through Engine.Ahead. It has the end time
	// of each of those attempts. The backoff after an attempt is measured from that time.
	AttemptsEnded []time.Time
	// Input is set for a child.
	Input Type
	// History is set for a call, a child or a signal that is sent.
	History []FieldHistory
	// ByModel is set for a call whose outcome a model gets as text.
	ByModel bool
	// DerivedID is set for a call without an id of its own.
	DerivedID bool
	// TimedOut is set for a call whose step id was generated. It has the steps that the code has stopped waiting for.
	// The run can block if this call has an effect and repeats the request of such a step. Without that check, a loop that retries
	// after each timeout would cause the effect once per iteration.
	TimedOut map[protocol.StepID]struct{}
	// Example and Validate are set for a signal.
	Example  json.RawMessage
	Validate func(data json.RawMessage) error
}

// Workflow is a workflow whose code runs in an app. Run stands for *workflow.Run, whose package imports this one.
type Workflow[Run any] interface {
	RunHosted(ctx context.Context, run Run, engine Engine, worker Worker) (json.RawMessage, error)
}

// Engine complements the workflow.Run of one execution, and belongs to the same goroutine.
type Engine interface {
	// Recorded lists the steps that the journal had at the start, in the order in which they started.
	Recorded() []protocol.StepID
	// Excused reports whether an operator has let the run go on without a recorded step. The code may still reach it.
	Excused(id protocol.StepID) bool
	// Reached reports whether this execution has come to a step.
	Reached(id protocol.StepID) bool
	// Retried reports whether the journal has a backoff after the first attempt of a local step.
	Retried(id protocol.StepID) bool
	// Registered reports whether the journal has an operation for a step. Requested reports whether that operation has the
	// given tool and request.
	Registered(id protocol.StepID) bool
	Requested(id protocol.StepID, tool string, request json.RawMessage, history []FieldHistory) bool
	// Skipped lists, oldest first, the recorded steps that the code has not reached and must reach before it makes a new call.
	// A new call before them would block the run.
	Skipped() []protocol.StepID
	// ExcusedAhead lists, oldest first, the recorded calls that an operator has let the run skip, and that the code may still reach.
	ExcusedAhead() []protocol.StepID
	// Ended returns the error that has ended the execution, or nil. Any other error is a step's outcome.
	Ended() error
	// IsDryRun reports whether the execution only checks the journal, and ends at its first new step.
	IsDryRun() bool
	// Wrote reports whether this execution has added to the journal.
	Wrote() bool
	// Flush journals the errors of steps as handled, so that no retry repeats those steps.
	Flush(ctx context.Context) error

	// Ahead returns a context in which the work of a new local step can start early, on another goroutine, before the engine is
	// asked to journal the step. It returns false if the run might not execute that step.
	Ahead(ctx context.Context, id protocol.StepID) (context.Context, context.CancelFunc, bool)
	// Unseen says that the code has not yet received the error of a failed local step. A task retry then does not treat
	// the steps journaled since that failure, up to now, as reactions to it.
	Unseen(failed protocol.StepID)
	// RanAhead reports how long work that was started through Ahead took. Call it just before the step that journals that work.
	RanAhead(took time.Duration)

	// Begin precedes the first step. End follows the last one, with the error that the workflow returns.
	Begin(input, result Type)
	End(err error)
	// Declare describes a step to the engine. Call it before executing the step.
	Declare(id protocol.StepID, step Step)
	// Check returns an error if the run must not go on with a stored value that no longer fits its Python type. misfit
	// says why the type cannot read the value. misfit is nil if the type reads the value but drops a field. id is the
	// step that stored the value, or empty for the run's input. lost is set if the type reads the input, but ignores a member that
	// is one of its fields in another spelling.
	Check(id protocol.StepID, value json.RawMessage, misfit, lost error) error
}

// Guard can stop an execution, and knows the data rules that apply to it.
type Guard interface {
	// Interrupt ends the execution and its context, even while its run is parked. Any goroutine may
	// call it. Unless the cause is an error of this package, the lease is left to expire.
	Interrupt(cause error)
	// ProtectedFields returns the JSON Pointers that have a data rule in a tool's requests.
	ProtectedFields(tool string) []string
	// EncryptedFields returns those with an `encrypt` rule.
	EncryptedFields(tool string) []string
	// ProtectedResult is ProtectedFields for a tool's results. It leaves out the masked fields, which are not stored.
	ProtectedResult(tool string) []string
}

// Worker is the worker's side of an app's execution.
type Worker interface {
	Guard
	// SetAppRoom says how many parked executions the app can keep. It applies from the next park. Any goroutine may call it.
	SetAppRoom(executions int64)
	// TraceParent returns the W3C traceparent of the execution, or "" if it is not traced.
	TraceParent() string
	// AwaitApp is called when the app cannot be reached. For a run that is suspected of having crashed the app, it sleeps under
	// the run's lease and returns true, and the caller connects again. Otherwise it returns false, and the caller parks the
	// run.
	AwaitApp(ctx context.Context) bool
}

// UnavailableError parks the run without using an attempt. Operators see its text.
type UnavailableError string

func (e UnavailableError) Error() string { return string(e) }

// DecidedError ends the attempt with Err, although a step is still open.
type DecidedError struct {
	Err       error
	Permanent bool
}

func (e *DecidedError) Error() string { return e.Err.Error() }

// TracedError is an error with the traceback of the app's code.
type TracedError interface {
	error
	AppTraceback() string
	// AppBug is the class of the exception if the app takes it for a programming error, and otherwise empty.
	AppBug() string
}

// ErrReplay starts a new execution at once, under the same lease.
var ErrReplay = errors.New("the execution is replayed")
