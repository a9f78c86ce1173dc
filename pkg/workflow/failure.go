package workflow

import (
	"cmp"
	"context"
	"errors"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// stepFailure holds the errors that one call of a Run method returned to the workflow, and their steps.
type stepFailure struct {
	steps []protocol.StepID
	errs  []error
	// journaled reports that a replay would fail the same way even without a flush.
	journaled bool
	// expiry is set if a durable deadline caused the failure.
	expiry *expiry
	// actions is Run.actions at the time, and stepsTaken the number of steps that the code had reached.
	actions, stepsTaken int
}

func (r *Run) addFailure(f stepFailure) {
	f.actions, f.stepsTaken = r.actions, len(r.used)
	r.failures = append(r.failures, f)
	for _, err := range f.errs {
		r.noteUndecidedChild(err)
	}
	r.sequels.mark(f.steps...)
}

// fail returns err as the outcome of a step, and queues it for the journal.
func (r *Run) fail(id protocol.StepID, err error) error {
	if r.endedError() != nil || r.abortIfCancelledByMisuse(err) != nil {
		return err // it ended the execution, and says nothing about the step
	}
	if cause := context.Cause(r.ctx); cause != nil {
		// The step was cancelled with the execution. A workflow that ignores the error must not
		// continue.
		return r.recordStop(&Stopped{Cause: cause})
	}
	err = r.withoutSecrets(err)
	n := note{step: id, Error: recordError(err, 0, encodeFields)}
	if depth := r.deadlines.passed(); depth > 0 {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Cause(r.deadlines.scopes[depth-1].ctx)) {
			n.Expired = &expiry{Step: r.deadlines.step, Depth: depth}
		}
	}
	err = n.Error.replay(r.options.Errors) // the first execution must see the error that a replay restores
	r.pending = append(r.pending, n)
	r.addFailure(stepFailure{steps: []protocol.StepID{id}, errs: []error{err}, expiry: n.Expired})
	return err
}

// replayError returns the journaled error of a step, or nil.
func (r *Run) replayError(id protocol.StepID) error {
	failed, ok := r.journal.errors[id]
	if !ok {
		return nil
	}
	r.firstError = min(r.firstError, failed.position)
	err := failed.record.replay(r.options.Errors)
	r.addFailure(stepFailure{steps: []protocol.StepID{id}, errs: []error{err}, journaled: true, expiry: failed.expiry})
	return err
}

// mergeFailures lets the failures from index from on be retried together, because the code got
// them from one call.
func (r *Run) mergeFailures(from int) {
	if len(r.failures)-from < 2 {
		return
	}
	merged := stepFailure{journaled: true, actions: r.actions, stepsTaken: len(r.used)}
	for _, f := range r.failures[from:] {
		merged.steps, merged.errs = append(merged.steps, f.steps...), append(merged.errs, f.errs...)
		merged.expiry, merged.actions = cmp.Or(merged.expiry, f.expiry), min(merged.actions, f.actions)
	}
	r.failures = append(r.failures, merged)
}

// explicitCancel is a cancellation by [Future.Cancel] or [AllOrError] that the journal has.
type explicitCancel struct {
	step protocol.StepID
	// after is the number of failures that preceded it.
	after int
}

// noteCancelled records that the code has cancelled a step. If a task retry repeats a step that failed before this
// cancellation, it also starts the cancelled step again.
func (r *Run) noteCancelled(id protocol.StepID) {
	if !r.journal.escapedCancel(id) {
		r.cancels = append(r.cancels, explicitCancel{id, len(r.failures)})
		r.actions++
		r.sequels.mark(id)
	}
}
