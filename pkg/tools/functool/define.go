package functool

import (
	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Definition is a tool together with its typed call, so the compiler checks a workflow's requests against the
// function's input type. Call and Start record a request for a dispatcher. They never run the function themselves.
type Definition[In, Out any] struct {
	workflow.Tool[In, Out]

	options     Options
	call, query Func[In, Out]
}

// Define declares a tool. Add its [Definition.Factory] to runner.Program.Tools.
func Define[In, Out any](name string, options Options, call Func[In, Out]) Definition[In, Out] {
	return Definition[In, Out]{Tool: workflow.Tool[In, Out]{Name: name}, options: options, call: call}
}

// WithQuery returns d with a function that looks up an unknown operation. [NewWithQuery] describes it.
func (d Definition[In, Out]) WithQuery(query Func[In, Out]) Definition[In, Out] {
	d.query = query
	return d
}

// Undo is a [Definition] whose input has the type Result.
type Undo[Result any] interface {
	// nameFor has a parameter only so that the compiler compares the types.
	nameFor(*Result) string
}

func (d Definition[In, Out]) nameFor(*In) string { return d.Name }

// WithUndo returns d with a compensation, which passes a call's result to undo. To pass undo a different request, set
// the field Compensate instead.
func (d Definition[In, Out]) WithUndo(undo Undo[Out]) Definition[In, Out] {
	d.Compensate = &workflow.Compensation{Tool: undo.nameFor(nil), Request: engine.CallResult{}}
	return d
}

// WithInheritedUndo is like WithUndo, but the undo can still run after the run that made the call has succeeded. Use it
// in a child whose effect must be undone if an ancestor later fails or is cancelled. See
// [workflow.Compensation.Inherited].
func (d Definition[In, Out]) WithInheritedUndo(undo Undo[Out]) Definition[In, Out] {
	d = d.WithUndo(undo)
	d.Compensate.Inherited = true
	return d
}

// Factory returns the tool for runner.Program.Tools. An undo is a tool of its own, and must be added too.
func (d Definition[In, Out]) Factory() tools.Factory {
	return NewWithQuery(d.Name, d.options, d.call, d.query)
}
