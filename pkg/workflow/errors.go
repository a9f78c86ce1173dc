package workflow

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

var (
	// ErrStepRepeated means that a step ID was used twice in one execution.
	ErrStepRepeated = errors.New("step id is used twice")

	// ErrConcurrentUse means that a [Run] was used concurrently, inside a step, or for a step of a [Middleware].
	ErrConcurrentUse = errors.New("run handle is in use")

	// ErrHandleClosed means that a [Run] was used after the workflow returned.
	ErrHandleClosed = errors.New("run handle is closed")

	// ErrMayTakeEffect is wrapped by the error of a wait if the awaited work has taken effect or still may. Such work is a call
	// that was sent, a running child, or a call made by a child or its descendants. With once_within, another task's call with
	// the same intent counts too.
	ErrMayTakeEffect = errors.New("it may still take effect")

	// ErrOversized means that a typed call succeeded, but its response exceeded the tool's
	// max_answer and was not kept.
	ErrOversized = errors.New("the response was too large to keep")

	// ErrUnknownTool means that the tool was configured on none of the workers that took the run during a grace period.
	// The operation was not registered. [Run.Encrypt] returns this error without a grace period.
	ErrUnknownTool = errors.New("tool is not configured")
)

// Stopped is the error returned by a [Run] once this execution has ended: the
// lease is lost or unconfirmed, or the run was parked or released. It does not
// fail the run. Return it unchanged; any other return value is ignored.
type Stopped struct {
	// Cause is the reason, which [errors.Is] also matches.
	Cause error
}

func (s *Stopped) Error() string { return "execution stopped: " + s.Cause.Error() }

// Unwrap returns the cause.
func (s *Stopped) Unwrap() error { return s.Cause }

// CallError reports that an operation ended without an effect, because it failed
// permanently or was cancelled before it was sent.
type CallError struct {
	Step        StepID
	Tool        string
	OperationID protocol.OperationID
	Status      protocol.OperationStatus
	RemoteID    string
	// Result is the remote service's response, if any.
	Result json.RawMessage
	// Reason explains the refusal by the remote service or an operator. It is for
	// display only.
	Reason string
}

func (e *CallError) Error() string {
	text := fmt.Sprintf("step %q: tool %q: operation %s ended %s", e.Step, e.Tool, e.OperationID, e.Status)
	if e.Reason != "" {
		text += ": " + e.Reason
	}
	return text
}

// Fail marks err as a decision. Returning it fails the run without a retry, and starts the run's undos.
func Fail(err error) error {
	if err == nil {
		err = errors.New("failed without a reason")
	}
	return &failure{err: err}
}

type failure struct{ err error }

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// final reports whether the run's next attempt would not change err. That does not make it a decision; see isDecided.
func final(err error) bool {
	var (
		f     *failure
		u     *stepctx.UndecidedError
		c     *CallError
		r     *RepeatError
		child *ChildError
	)
	return errors.As(err, &f) || errors.As(err, &u) || errors.As(err, &c) || errors.As(err, &r) || errors.As(err, &child)
}

// PanicError reports a panic in workflow code. The run is retried as for any other error. A
// [runtime.Error] blocks the run instead, if failing the run could start a compensation.
type PanicError struct {
	Value any
	Stack []byte
}

func (p *PanicError) Error() string { return fmt.Sprintf("panic: %v\n%s", p.Value, p.Stack) }
