package workflow

import (
	"context"
	"errors"
	"sync"

	"github.com/leasehold/leasehold/internal/engine"
)

// Middleware runs around each execution of a workflow, including replays and dry runs. It can add values to the context and
// report the error, but cannot change the outcome. It must call next, and may take no steps.
//
// next uses only the values of its context, and not its deadline or cancellation. It returns the workflow's error, or a
// [*PanicError]. It returns nil if the run succeeds, continues as new, or stops to go on later.
type Middleware func(ctx context.Context, run *Run, next func(context.Context) error)

// Wrap returns wf with middleware around it, and with the same name and [Options]. Use it instead of a type that embeds a
// [Workflow], which loses the options.
func Wrap(wf Workflow, around Middleware) Workflow {
	switch inner := wf.(type) {
	case optionsSource:
		return WithOptions(wrapped{wf, around}, inner.replayOptions())
	case engine.ResponseLimiter:
		return struct {
			Workflow
			engine.ResponseLimiter
		}{wrapped{wf, around}, inner}
	}
	return wrapped{wf, around}
}

type wrapped struct {
	Workflow
	around Middleware
}

var errNextNotCalled = bug("a middleware did not call next", errors.New("a middleware did not execute the workflow"))

func (w wrapped) Run(ctx context.Context, run *Run) (result any, err error) {
	// The run is busy while the middleware's own code runs, so that its steps are refused. busy is also set if the workflow has
	// left a goroutine in a step, and must then stay set.
	held := run.busy.CompareAndSwap(false, true)
	release := func() {
		if held {
			run.busy.Store(false)
		}
	}
	var once sync.Once
	execute := func(values context.Context) {
		err = errGoexit
		release()
		defer func() {
			if p := recover(); p != nil {
				result, err = nil, panicError(p)
			}
			err = usableError(err) // the middleware may call its methods too
			held = run.busy.CompareAndSwap(false, true)
		}()
		result, err = w.Workflow.Run(withValues{ctx, context.WithoutCancel(values)}, run)
	}
	defer func() {
		p, executed := recover(), true
		// Do waits for the workflow if the middleware has started it in another goroutine.
		once.Do(func() { executed, err = false, errNextNotCalled })
		release()
		switch {
		case p != nil && !executed:
			err = panicError(p)
		case p != nil && run.state.Logger != nil:
			run.state.Logger.ErrorContext(ctx, "middleware panicked", "run_id", run.RunID(), "error", run.publishable(panicError(p)))
		}
	}()
	w.around(ctx, run, func(values context.Context) error {
		once.Do(func() { execute(values) })
		return run.reportedError(err)
	})
	return result, err
}

// reportedError returns the error that middleware sees if the workflow has returned err. It follows the precedence of [Execute].
func (r *Run) reportedError(err error) error {
	ended := r.endedError()
	if _, stopped := errors.AsType[*Stopped](ended); stopped || r.ctx.Err() != nil {
		return nil
	}
	if ended != nil {
		return ended
	}
	if _, continues := errors.AsType[*continuation](err); continues {
		return nil
	}
	return r.publishable(err)
}

// withValues is a context with the values of a second one, which take precedence.
type withValues struct {
	context.Context
	values context.Context
}

func (c withValues) Value(key any) any {
	if value := c.values.Value(key); value != nil {
		return value
	}
	return c.Context.Value(key)
}
