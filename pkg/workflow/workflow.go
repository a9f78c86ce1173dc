package workflow

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// TaskID names a task.
type TaskID = protocol.TaskID

// Workflow is the code of a run. Different workers may call Run many times for one
// run, and it must take the same steps given the same results. Put clocks, random
// numbers and model calls inside steps. The run is blocked if the code skips a recorded
// operation, and then requests a new one or returns.
//
// The result is stored as JSON. A decision fails the run at once, and starts its undos: an error marked with [Fail], a
// service's rejection, an operator's denial, a [RepeatError], a durable timeout, or a child that one of these has ended.
// Other errors are retried. They fail the run only if no undo is at stake in its family; otherwise it is blocked.
type Workflow interface {
	Name() string
	Run(ctx context.Context, run *Run) (any, error)
}

type function struct {
	name string
	fn   func(context.Context, *Run) (any, error)
}

func (f function) Name() string                                   { return f.name }
func (f function) Run(ctx context.Context, run *Run) (any, error) { return f.fn(ctx, run) }

// Options control how a workflow is replayed and retried.
type Options struct {
	// Errors lists sentinel errors and sample values of error types. A replay restores a listed error with its original identity
	// or type. That is needed only for ==, type switches, errors.As with an interface, and Is methods that match another type.
	Errors []error
	// Deprecated: It does nothing, because every workflow behaves that way.
	RetryInsteadOfUndo bool
}

// WithOptions returns wf with the given options in place of its own.
func WithOptions(wf Workflow, options Options) Workflow { return configured{wf, options} }

// OptionsOf returns the options of wf. It reports false if wf has none, as when it is a type that embeds a [Workflow].
func OptionsOf(wf Workflow) (Options, bool) {
	if source, ok := wf.(optionsSource); ok {
		return source.replayOptions(), true
	}
	return Options{}, false
}

// optionsSource is a workflow that has [Options], also if a user's type embeds a [Definition].
type optionsSource interface{ replayOptions() Options }

var _ optionsSource = Definition[int, int]{}

type configured struct {
	Workflow
	options Options
}

func (c configured) replayOptions() Options { return c.options }

// Definition is a typed [Workflow]. Its Call and Start methods run it as a [Child].
type Definition[In, Out any] struct {
	Child[In, Out]
	configured
}

// Define returns a typed workflow. A task whose input does not fit In, or would leave a value zero by mistake, fails before its
// first step. Use struct{} for a workflow without input. knownErrors is [Options.Errors].
func Define[In, Out any](name string, fn func(ctx context.Context, run *Run, input In) (Out, error), knownErrors ...error) Definition[In, Out] {
	wf := function{name, func(ctx context.Context, run *Run) (any, error) {
		input, err := decodeInput[In](run)
		if err != nil {
			return nil, err
		}
		result := typeOf[Out](run)
		run.declareResult(result.shape) // stored with the next journal entry, which saves a separate write
		out, err := fn(ctx, run, input)
		err = usableError(err)
		if !run.busy.Load() {
			run.declareOutput(typeOf[In](run).shape, result.shape, err)
		}
		return out, err
	}}
	return Definition[In, Out]{Child[In, Out](name), configured{wf, Options{Errors: knownErrors}}}
}

// RetryInsteadOfUndo returns d unchanged.
//
// Deprecated: Every workflow is retried instead of undone.
func (d Definition[In, Out]) RetryInsteadOfUndo() Definition[In, Out] { return d }
