package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Only a decision may start an undo, because a late refund can be repaired and a wrong one cannot. The decisions are the code's
// own Fail or Compensate, a service's rejection, an operator's denial or verdict, a stopped repeat, a durable timeout, a
// cancellation, and a child that one of these has ended. A run that would fail in any other way is blocked instead, if an undo
// is at stake in its family.

// Ending says how a run has failed. The run's stored failure includes it, so that the parent can tell whether to try the child
// again. It is zero if a decision has failed the run.
type Ending struct {
	// Undecided is set if the run has failed without a decision, which it does only while no undo is at stake.
	Undecided bool `json:"undecided,omitempty"`
	// WentOn is set if the code has also reacted to the error, so that only an operator can say which steps to repeat.
	WentOn bool `json:"went_on,omitempty"`
}

// decision marks an error that the engine knows to be a decision. Its own limits use [stepctx.Limit] instead.
func decision(err error) error { return &failure{err: err} }

// isDecided reports whether a decision is behind the error that the workflow has returned.
func (r *Run) isDecided(err error, end ending) bool {
	return end.timedOut || end.compensated || r.hasDecision(err, 0)
}

// hasDecision reports whether err or any of its causes is a decision. It looks calls and children up by their ids, because the
// code may have taken their errors out of the wrappers that the engine gave them.
func (r *Run) hasDecision(err error, depth int) bool {
	if _, ok := is[*failure](err); ok {
		return true
	}
	if _, ok := is[*RepeatError](err); ok {
		return true
	}
	if call, ok := is[*CallError](err); ok {
		op, found := r.journal.find(call.Step, func(op operation) bool { return op.ID == call.OperationID })
		return !found || !op.Undecided
	}
	if child, ok := is[*ChildError](err); ok {
		return !r.undecidedChildren[child.TaskID]
	}
	return depth < maxJoinDepth && slices.ContainsFunc(causesOf(err), func(cause error) bool { return r.hasDecision(cause, depth+1) })
}

// is reports whether err itself, and not one of its causes, is an E or the replay of one.
//
//nolint:errorlint // the caller walks the tree
func is[E error](err error) (found E, ok bool) {
	if replayed, ok := err.(*replayedError); ok {
		return found, replayed.As(&found)
	}
	found, ok = err.(E)
	return found, ok && !isNilPointer(err)
}

// noteUndecidedChild remembers a child whose step's error says that it has failed without a decision.
func (r *Run) noteUndecidedChild(err error) {
	if child, ok := errors.AsType[*ChildError](err); ok && isUndecided(err) {
		put(&r.undecidedChildren, child.TaskID, true)
	}
}

func isUndecided(err error) bool {
	_, ok := errors.AsType[*stepctx.UndecidedError](err)
	return ok
}

// limitIn returns the first of the engine's limits that err or its causes name, or "".
func limitIn(err error, depth int) string {
	if e, ok := is[*stepctx.UndecidedError](err); ok && e.Limit != "" {
		return e.Limit
	}
	for _, cause := range causesOf(err) {
		if depth == maxJoinDepth {
			break
		}
		if limit := limitIn(cause, depth+1); limit != "" {
			return limit
		}
	}
	return ""
}

// rewordedError is a returned error, with the errors of the steps that it is taken to stand for.
type rewordedError struct {
	error

	steps []error
}

func (e rewordedError) Unwrap() []error { return append([]error{e.error}, e.steps...) }

// withLastFailures handles code that returns a step's error without wrapping it, as with %v. Each attempt would replay that error,
// so a run that must not fail would never go on. If the code's last steps have ended without a decision, the result wraps their
// errors, which makes the run try them again. That is safe even if err has another cause, because no later step depends on them.
func (r *Run) withLastFailures(err error) error {
	if wrapped, _ := r.wrappedFailures(err); wrapped != nil || final(err) {
		return err
	}
	staysFailed := func(err error) bool { return !final(err) || r.hasDecision(err, 0) }
	hasSequel := func(id protocol.StepID) bool { return r.sequels.before[id] < r.sequels.count }
	reworded := rewordedError{error: err}
	for i, f := range slices.Backward(r.failures) {
		if f.expiry != nil || f.actions < r.actions || i < r.compensatedAfter || slices.ContainsFunc(f.errs, staysFailed) || slices.ContainsFunc(f.steps, hasSequel) {
			break
		}
		reworded.steps = append(reworded.steps, f.errs...)
	}
	if reworded.steps == nil || !r.backend.FailureMayUndo() {
		return err
	}
	return reworded
}

// blockUndecided blocks a run whose code has returned a final error that is no decision. If a task retry would repeat the failed
// steps without asking an operator, the run's next execution tries them again. Otherwise the run needs other code or settings.
// retry and end come from judgeReturned.
func (r *Run) blockUndecided(ctx context.Context, workflow string, err error, retry *note, end ending) Outcome {
	if out, stopped := r.checkReturn(err, true); stopped {
		return out
	}
	m, detail := protocol.Mismatch{Reason: limitIn(err, 0), Requested: "workflow " + workflow}, stepctx.DescribeError(err)
	switch again := r.stepsToTryAgain(end); {
	case m.Reason != "":
	case again == nil:
		m.Reason = "it has returned a final error that is no decision"
	case r.mayHaveReacted(retry, end):
		m.Reason = "it went on after a step's error, and then returned that error"
	default:
		retry = cmp.Or(retry, &note{step: again[0], Retry: sortedSet(end.failed), SameDeadlines: true})
		retry.Again, detail.Retrying = append(again, retry.Restart...), true
		m.Reason = fmt.Sprintf("its step %s has ended without a decision, and failing it could start undos", again[0])
	}
	// As in blockBug, a local step whose error is journaled runs again, in case the code or a setting has changed.
	if retry != nil && len(retry.Retry) > 0 && (detail.Retrying || !end.acted) {
		if err := r.writeNote(ctx, retry); err != nil {
			return writeFailed(err)
		}
	}
	out := r.blocked(m, detail)
	out.Recurs = true
	return out
}

// stepsToTryAgain lists the failed steps behind a returned error, apart from calls and children that a decision has ended.
func (r *Run) stepsToTryAgain(end ending) []protocol.StepID {
	return sortedSet(slices.DeleteFunc(slices.Clone(end.failed), func(id protocol.StepID) bool {
		op, called := r.journal.latest(id)
		child, started := r.journal.children[id]
		return called && !op.Undecided || started && !r.undecidedChildren[child.TaskID]
	}))
}

// mayHaveReacted reports whether the code did something after a failure that makes it unsafe to try the failed step again.
// Cancelling unsent calls is harmless, because they are made again too. A cancelled child has undone its own effects.
func (r *Run) mayHaveReacted(retry *note, end ending) bool {
	isUnclear := func(id protocol.StepID) bool {
		_, unclear := slices.BinarySearch(retry.Unclear, id)
		return unclear
	}
	isChild := func(id protocol.StepID) bool { return r.journal.children[id].position > 0 }
	return retry != nil && (slices.ContainsFunc(end.failed, isUnclear) || slices.ContainsFunc(retry.Restart, isChild))
}
