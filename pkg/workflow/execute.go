package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// OutcomeKind classifies how an execution ended.
type OutcomeKind int

// The kinds of outcome.
const (
	// Succeeded means that the workflow returned a result.
	Succeeded OutcomeKind = iota + 1
	// Failed means that a decision has failed the run, or a final error while no undo is at stake.
	Failed
	// Retry means that another attempt may succeed. A [*MismatchError] blocks the run
	// without using an attempt.
	Retry
	// Over means that the execution stopped without deciding the run's outcome.
	Over
)

// Outcome is the result of [Execute], for the worker to record.
type Outcome struct {
	Kind   OutcomeKind
	Result json.RawMessage // succeeded; JSON that jsonb can hold
	Err    error           // otherwise
	// Skipped lists possible effects of a finished run that its last execution did not reach.
	Skipped []protocol.OperationID
	// Continued marks a success by [ContinueAsNew]. Result is then the input of the next run.
	Continued bool
	// Unreached lists the recorded steps that a dry run did not reach.
	Unreached []protocol.StepID
	// FailedSteps lists failed steps that the journal may not show, for the dry run of a task retry.
	FailedSteps []protocol.StepID
	// Detail accompanies a [*MismatchError].
	Detail protocol.MismatchDetail
	// Recurs says that the next execution may make progress, and then be blocked for the same cause again.
	Recurs bool
	// Ending accompanies Failed.
	Ending Ending
}

var errGoexit = errors.New("workflow called runtime.Goexit")

// Execute runs wf once and recovers panics. ctx must be cancelled, with a cause,
// when the lease is no longer trusted.
//
// A stopped execution takes precedence over a replay violation, and both take
// precedence over the workflow's return value.
func Execute(ctx context.Context, wf Workflow, state State, backend Backend) (out Outcome) {
	ctx, _ = secret.Track(ctx)
	run, err := newRun(ctx, wf, state, backend)
	if err != nil {
		return Outcome{Kind: Retry, Err: err}
	}
	result, err := invoke(ctx, wf, run)
	err = run.publishable(err)
	stopped, misuse := run.close()
	defer run.addDetail(&out)
	if state.DryRun && !run.busy.Load() {
		defer run.reportProgress(stopped)
		defer func() { out.Unreached = run.unreached(stopped != nil) }()
	}
	switch {
	case stopped != nil:
		return Outcome{Kind: Over, Err: stopped}
	case err != nil && ctx.Err() != nil:
		return Outcome{Kind: Over, Err: &Stopped{Cause: context.Cause(ctx)}}
	case misuse != nil:
		return run.judgeMisuse(wf.Name(), misuse)
	case run.busy.Load():
		return run.judgeMisuse(wf.Name(), ErrConcurrentUse) // a goroutine of the code is still in a step
	}
	if _, continues := errors.AsType[*continuation](err); err == nil || continues {
		err = cmp.Or(run.unseenStartErrors(), err)
	}
	if out, blocked := run.blockBug(ctx, wf.Name(), err); blocked {
		return out
	}
	return run.finish(ctx, wf.Name(), result, err)
}

// finish turns the workflow's result or error into an outcome. It journals the notes that later executions need, such as which
// failed steps to repeat.
func (r *Run) finish(ctx context.Context, workflow string, result json.RawMessage, err error) Outcome {
	out := Outcome{Kind: Succeeded, Result: result}
	if next, ok := errors.AsType[*continuation](err); ok {
		out.Result, out.Continued, err = next.input, true, nil
	}
	if err != nil {
		if _, invalid := errors.AsType[*json.SyntaxError](err); invalid && r.oversized != nil {
			err = stepctx.Limit("a response exceeds its tool's max_answer", fmt.Errorf("%w: %w", r.oversized, err))
		}
		err = r.withLastFailures(err)
		retry, end := r.judgeReturned(err)
		out = Outcome{Kind: Retry, Err: err}
		if end.isFinal() || final(err) {
			out.Kind = Failed
		}
		if out.Kind == Failed && !r.isDecided(err, end) {
			if r.backend.FailureMayUndo() {
				return r.blockUndecided(ctx, workflow, err, retry, end)
			}
			out.Ending = Ending{Undecided: true, WentOn: end.failed != nil && r.mayHaveReacted(retry, end)}
		}
		out.FailedSteps = r.unrecordedFailures(retry, out.Kind == Failed)
		r.keepUnclear(retry)
		if retry != nil {
			retry.Final = out.Kind == Failed
			journaled := r.journal.final.Final && !r.wrote && len(r.pending) == 0 && slices.Equal(retry.Retry, r.journal.final.Retry)
			if !retry.Final || !journaled {
				r.pending = append(r.pending, *retry)
			}
		}
	}
	r.pending = slices.DeleteFunc(r.pending, func(n note) bool { return n.Signal != "" })
	if blocked, stopped := r.checkReturn(err, err != nil || out.Continued); stopped {
		return blocked
	}
	if out.Kind != Retry {
		out.Skipped = r.skippedEffects()
		if out.Skipped != nil {
			r.pending = append(r.pending, note{Skipped: out.Skipped})
		}
	}
	if err := r.flush(ctx); err != nil {
		return writeFailed(err)
	}
	return out
}

// writeFailed is the outcome of an execution whose last notes could not be written.
func writeFailed(err error) Outcome {
	if stop, ok := errors.AsType[*Stopped](err); ok {
		return Outcome{Kind: Over, Err: stop}
	}
	return Outcome{Kind: Retry, Err: err}
}

// checkReturn returns the outcome of a workflow that has returned err without reaching the recorded steps. It reports false if
// there are no such steps.
func (r *Run) checkReturn(err error, failed bool) (Outcome, bool) {
	mismatch := r.checkEnd(failed)
	if _, blocked := errors.AsType[*MismatchError](mismatch); blocked {
		return Outcome{Kind: Retry, Err: errors.Join(mismatch, err)}, true
	}
	return writeFailed(mismatch), mismatch != nil
}

// invoke runs the workflow in its own goroutine, so that a panic or runtime.Goexit cannot end the
// worker's goroutine.
func invoke(ctx context.Context, wf Workflow, run *Run) (json.RawMessage, error) {
	type answer struct {
		result json.RawMessage
		err    error
	}
	done := make(chan answer, 1)
	go func() {
		ans := answer{err: errGoexit}
		defer func() {
			if p := recover(); p != nil {
				ans = answer{err: panicError(p)}
			}
			ans.err = usableError(ans.err)
			done <- ans
		}()
		value, err := run.callWorkflow(ctx, wf)
		if err != nil {
			ans = answer{err: err}
			return
		}
		// Encoding is user code too (MarshalJSON).
		result, err := encodeValue("the workflow's result", value)
		if err != nil {
			err = fmt.Errorf("result of the run: %w", err)
		}
		ans = answer{result: result, err: err}
	}()
	ans := <-done
	return ans.result, ans.err
}
