package requests

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// raised is a Python exception.
type raised struct {
	Type      string `json:"type"`
	Message   string `json:"message"`
	Traceback string `json:"traceback"`
	Permanent bool   `json:"permanent"`
	// Bug names the programming error, such as "TypeError", if the exception is one or wraps one that a step has raised.
	// Otherwise it is empty.
	Bug string `json:"bug"`
	// Causes has the Ref of each request whose error the exception wraps. Unexplained is set if it also
	// wraps an error that came from no request.
	Causes      []int `json:"causes"`
	Unexplained bool  `json:"unexplained"`
	// Abandoned says that the code has cancelled a request that is still open.
	Abandoned bool `json:"abandoned"`
}

// functionError is an exception of a local step. Journals store its fields by name.
type functionError struct{ Type, Message, Traceback, Bug string }

func (e *functionError) Error() string { return strings.TrimSuffix(e.Type+": "+e.Message, ": ") }

// LeaseholdJournalName returns the type's name in journals. It must never change.
func (*functionError) LeaseholdJournalName() string {
	return "github.com/leasehold/leasehold/internal/apphost.functionError"
}

func (r *raised) ofFunction() error {
	return r.mark(&functionError{r.Type, r.Message, redact.Error(r.Traceback), r.Bug})
}

// workflowError is an exception that the workflow did not catch. It wraps the step errors that caused it, so that a task retry
// can tell which steps failed the run.
type workflowError struct {
	text, traceback, bug string
	causes               []error
}

func (e *workflowError) Error() string        { return e.text }
func (e *workflowError) Unwrap() []error      { return e.causes }
func (e *workflowError) AppTraceback() string { return e.traceback }
func (e *workflowError) AppBug() string       { return e.bug }

func (r *raised) ofWorkflow(returned map[int]error) error {
	summary := &functionError{Type: r.Type, Message: r.Message}
	e := &workflowError{text: summary.Error(), traceback: redact.Error(r.Traceback), bug: r.Bug}
	for _, ref := range r.Causes {
		e.causes = append(e.causes, returned[ref])
	}
	if function, ok := errors.AsType[*functionError](e); ok {
		e.traceback = function.Traceback + "\nThe workflow got this exception as a StepError:\n\n" + e.traceback
	}
	if r.Unexplained {
		e.causes = append(e.causes, summary)
	}
	return r.mark(e)
}

func (r *raised) mark(err error) error {
	if r.Permanent {
		return workflow.Fail(err) //nolint:forbidigo // the app's own decision; a bug blocks all the same
	}
	return err
}

// stepError is a step's error as the app gets it. Kind selects the class of the exception.
type stepError struct {
	Kind          string `json:"kind"`
	Message       string `json:"message"`
	MayTakeEffect bool   `json:"may_take_effect"`

	Type        string               `json:"type"`
	Bug         string               `json:"bug"`
	Code        string               `json:"code"`
	Tool        string               `json:"tool"`
	OperationID protocol.OperationID `json:"operation_id"`
	Status      string               `json:"status"`
	Reason      string               `json:"reason"`
	Result      json.RawMessage      `json:"result"`
	Reusable    bool                 `json:"reusable"`
	TaskID      protocol.TaskID      `json:"task_id"`
}

func describe(err error) *stepError {
	out := &stepError{
		Kind: "step", Message: err.Error(),
		MayTakeEffect: errors.Is(err, workflow.ErrMayTakeEffect) || errors.Is(err, workflow.ErrOversized),
	}
	if e, ok := errors.AsType[*functionError](err); ok {
		out.Type = e.Type
		out.Bug = e.Bug
	}
	if e, ok := errors.AsType[*relay.RejectionError](err); ok {
		out.Code = e.Code
	}
	if errors.Is(err, context.DeadlineExceeded) {
		out.Kind = "timeout"
	}
	if e, ok := errors.AsType[*workflow.CallError](err); ok {
		out.Kind = "call"
		out.Tool = e.Tool
		out.OperationID = e.OperationID
		out.Status = string(e.Status)
		out.Reason = e.Reason
		out.Result = e.Result
	}
	if e, ok := errors.AsType[*workflow.RepeatError](err); ok {
		_, unusable := workflow.Reuse[raw](nil, err)
		out.Kind = "repeat"
		out.Tool = e.Tool
		out.OperationID = e.Earlier
		out.Result = e.Result
		out.Reusable = unusable == nil
	}
	if e, ok := errors.AsType[*workflow.ChildError](err); ok {
		out.Kind = "child"
		out.TaskID = e.TaskID
		out.Status = string(e.Status)
	}
	return out
}
