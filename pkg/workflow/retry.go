package workflow

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// A retry repeats a failed step without asking an operator if the returned error wraps that step's error, and the workflow did
// nothing afterwards that may have been a reaction to the failure. Any other failed step that may have ended the run is unclear.
// An operator must choose which unclear steps to repeat.

// sequels tracks whether the workflow did anything after a step failed, because that may have been a reaction to the
// failure. count is the number of calls, children, [Run.Discharge] steps, received signals and local results in this
// execution.
type sequels struct {
	count int
	// before has the count at the time when a step first failed or was cancelled.
	before map[protocol.StepID]int
}

func (s *sequels) mark(ids ...protocol.StepID) {
	for _, id := range ids {
		if _, marked := s.before[id]; !marked {
			put(&s.before, id, s.count)
		}
	}
}

func (s *sequels) forget(id protocol.StepID) { delete(s.before, id) }

// countValue records that a local step has returned a value of type t. The value may depend on an
// earlier step's failure. A task retry would run the failed step again but reuse the old value, so an operator must
// choose whether to repeat that step. Run.actions is not increased, because that would make the failure permanent
// and stop the run's automatic attempts.
func (r *Run) countValue(ctx context.Context, t reflect.Type) {
	if t.Size() > 0 && stepctx.MayReact(ctx) {
		r.sequels.count++
	}
}

// ending is what the workflow did between the failures behind its returned error and its return.
type ending struct {
	// failed has the steps whose errors the returned error wraps.
	failed []protocol.StepID
	// timedOut is set if a durable deadline caused one of those errors, unless expiry.Renewed is set.
	timedOut bool
	// acted is set if the code has since started or cancelled a call or child. That may have been a refund for the failed
	// step, so the step must not succeed in another attempt. acted is also set if keptByChoice is true for a step.
	acted bool
	// compensated is set if the code has since called Compensate.
	compensated bool
}

// isFinal reports whether the run must not get another attempt, whatever the error is.
func (e ending) isFinal() bool { return e.timedOut || e.acted }

// judgeReturned decides what an error that the workflow returned means for later executions. It
// returns the note that makes them repeat the failed steps, or nil if they do so anyway.
func (r *Run) judgeReturned(err error) (retry *note, end ending) {
	returned, explained := r.wrappedFailures(err)
	n, needed := note{SameDeadlines: true}, false
	for _, i := range returned {
		f := r.failures[i]
		end.failed = append(end.failed, f.steps...)
		needed = needed || f.journaled || f.expiry != nil || i < r.flushed
		end.acted = end.acted || f.actions < r.actions || slices.ContainsFunc(f.steps, r.keptByChoice)
		end.compensated = end.compensated || i < r.compensatedAfter
		if f.expiry != nil {
			n.Overdue, n.SameDeadlines = true, n.SameDeadlines && !f.expiry.Renewed
			end.timedOut = end.timedOut || !f.expiry.Renewed
		}
	}
	needed = needed || slices.ContainsFunc(end.failed, func(id protocol.StepID) bool { return r.journal.compensated[id] })
	if len(returned) > 0 {
		n.step, n.Restart = end.failed[0], r.cancelledAfter(returned[0])
	}
	n.Retry = sortedSet(slices.Concat(end.failed, n.Restart))
	n.Unclear = r.unclearSteps(returned, explained, end.isFinal() || final(err))
	if !needed && n.Restart == nil && n.Unclear == nil {
		return nil, end
	}
	return &n, end
}

// keptByChoice reports whether a step is unclear, and an operator has chosen not to repeat it in a task retry. Returning its
// error must then fail the run, or the next automatic attempt would repeat the step after all.
func (r *Run) keptByChoice(id protocol.StepID) bool {
	failed, ok := r.journal.errors[id]
	return ok && failed.position < r.journal.chosen && r.sequels.before[id] < r.sequels.count
}

// cancelledAfter lists the futures that the code has cancelled since the failure with this index.
func (r *Run) cancelledAfter(failure int) (steps []protocol.StepID) {
	for _, c := range r.cancels {
		if c.after > failure {
			steps = append(steps, c.step)
		}
	}
	return steps
}

func sortedSet[T ~string](values []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(values)))
}

// unclearSteps lists the steps that a task retry repeats only if an operator chooses them. wrapped has the indexes in
// r.failures of the failures that the returned error wraps. Each of those is unclear if the code may have reacted to
// it. If explained is false, a part of the error comes from no step. That part may be a reworded form of another
// failure, so the other failures are unclear too, unless the next attempt runs their steps again. Futures cancelled
// after an unclear failure are also listed. ends says that the run gets no further attempt.
func (r *Run) unclearSteps(wrapped []int, explained, ends bool) (steps []protocol.StepID) {
	isWrapped := map[protocol.StepID]bool{}
	for _, i := range wrapped {
		for _, id := range r.failures[i].steps {
			isWrapped[id] = true
		}
	}
	first := len(r.failures)
	for i, f := range r.failures {
		// The next attempt runs a step again if its error is neither journaled nor permanent.
		lasts := ends || f.journaled || i < r.flushed || slices.ContainsFunc(f.errs, final)
		for _, id := range f.steps {
			before, seen := r.sequels.before[id]
			if seen && (isWrapped[id] && before < r.sequels.count || !isWrapped[id] && !explained && lasts) {
				steps, first = append(steps, id), min(first, i)
			}
		}
	}
	return sortedSet(append(steps, r.cancelledAfter(first)...))
}

// maxJoinDepth bounds the search in a returned error, which might wrap itself.
const maxJoinDepth = 10_000

// wrappedFailures returns the sorted indexes in r.failures of the step errors that err wraps. explained reports whether err has
// no other cause. If several steps failed with the same sentinel error, it is attributed to the last of them.
func (r *Run) wrappedFailures(err error) (found []int, explained bool) {
	if len(r.failures) == 0 {
		return nil, false
	}
	type candidate struct {
		index int
		err   error
	}
	byKey := map[errorKey][]candidate{}
	for i, f := range r.failures {
		for _, e := range f.errs {
			for _, key := range keysOf(e) {
				byKey[key] = append(byKey[key], candidate{i, e})
			}
		}
	}
	var walk func(err error, depth int) bool
	walk = func(err error, depth int) bool {
		key := keyOf(err)
		for i, c := range slices.Backward(byKey[key]) {
			if key.uncomparable == nil || reflect.DeepEqual(c.err, err) {
				found = append(found, c.index)
				if len(byKey[key]) > 1 {
					byKey[key] = slices.Delete(byKey[key], i, i+1)
				}
				return true
			}
		}
		causes := causesOf(err)
		if _, own := err.(engine.OwnCause); own || len(causes) == 0 || depth > maxJoinDepth {
			return own
		}
		all := true
		for _, cause := range causes {
			all = walk(cause, depth+1) && all
		}
		return all
	}
	explained = walk(err, 0)
	slices.Sort(found)
	return slices.Compact(found), explained
}

// errorKey identifies an error. One field is set.
type errorKey struct {
	value        error
	call         protocol.OperationID
	child        protocol.TaskID
	uncomparable reflect.Type
}

//nolint:errorlint // the caller walks the tree
func keyOf(err error) errorKey {
	if call, ok := err.(*CallError); ok && call != nil {
		return errorKey{call: call.OperationID}
	}
	if child, ok := err.(*ChildError); ok && child != nil {
		return errorKey{child: child.TaskID}
	}
	if err != nil && !reflect.ValueOf(err).Comparable() {
		return errorKey{uncomparable: reflect.TypeOf(err)}
	}
	return errorKey{value: err}
}

// keysOf returns the keys under which code can return a step's error: itself, or what errors.As takes out of it.
func keysOf(err error) []errorKey {
	keys := []errorKey{keyOf(err)}
	if call, ok := errors.AsType[*CallError](err); ok {
		keys = append(keys, keyOf(call))
	}
	if child, ok := errors.AsType[*ChildError](err); ok {
		keys = append(keys, keyOf(child))
	}
	return slices.Compact(keys)
}

// unrecordedFailures lists up to 100 failed steps that the next execution may run again, but that no note with Final lists.
// They become [Outcome.FailedSteps].
func (r *Run) unrecordedFailures(retry *note, ends bool) (steps []protocol.StepID) {
	if retry != nil && !ends {
		steps = append(steps, retry.Retry...)
	}
	for _, n := range r.pending {
		if n.Error != nil {
			steps = append(steps, n.step)
		}
	}
	steps = sortedSet(steps)
	return steps[:min(len(steps), 100)]
}

// keepUnclear drops the pending notes, so that their steps may run again. It keeps the notes that record the failure
// of an unclear step. Such a step runs again only if an operator chooses it in a task retry.
func (r *Run) keepUnclear(retry *note) {
	r.pending = slices.DeleteFunc(r.pending, func(n note) bool {
		if retry == nil || n.Error == nil && !n.Rejected {
			return true
		}
		_, unclear := slices.BinarySearch(retry.Unclear, n.step)
		return !unclear
	})
}
