package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// stepFailure is what one call of the handle returned to the code as errors.
type stepFailure struct {
	steps []protocol.StepID
	errs  []error
	// journaled reports that a replay would fail the same way even without a flush.
	journaled bool
	// expiry is set if a durable deadline caused the failure.
	expiry *expiry
	// actions is Run.actions at the time.
	actions int
}

func (r *Run) addFailure(f stepFailure) {
	f.actions = r.actions
	r.failures = append(r.failures, f)
}

// fail returns err as the outcome of a step, and queues it for the journal.
func (r *Run) fail(id protocol.StepID, err error) error {
	if r.endedError() != nil {
		return err // it ended the execution, and says nothing about the step
	}
	if cause := context.Cause(r.ctx); cause != nil {
		// The step was cancelled with the execution. A workflow that ignores the error must not
		// continue.
		return r.recordStop(&Stopped{Cause: cause})
	}
	n := note{step: id, Error: recordError(err, 0, encodeFields)}
	if depth := r.deadlines.passed(); depth > 0 {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Cause(r.deadlines.scopes[depth-1].ctx)) {
			n.Expired = &expiry{Step: r.deadlines.step, Depth: depth}
		}
	}
	if r.options.Strict {
		err = n.Error.replay(r.options.Errors)
	}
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
	r.strictAfter = min(r.strictAfter, failed.position)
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
	merged := stepFailure{journaled: true, actions: r.actions}
	for _, f := range r.failures[from:] {
		merged.steps, merged.errs = append(merged.steps, f.steps...), append(merged.errs, f.errs...)
		merged.expiry, merged.actions = cmp.Or(merged.expiry, f.expiry), min(merged.actions, f.actions)
	}
	r.failures = append(r.failures, merged)
}

// explicitCancel is a call of [Future.Cancel] that the journal has.
type explicitCancel struct {
	step protocol.StepID
	// after is the number of failures that preceded it.
	after int
}

// judgeReturned decides what an error that the workflow returned means for later executions. It
// returns the note that makes them repeat the failed steps, or nil if they do so anyway.
//
// The error is permanent if its deadline has passed, or if the code has acted since: another
// attempt could succeed on top of a refund.
func (r *Run) judgeReturned(err error) (retry *note, permanent bool) {
	returned := r.findFailures(err)
	if len(returned) == 0 {
		return nil, false
	}
	n, needed := note{SameDeadlines: true}, false
	for _, i := range returned {
		f := r.failures[i]
		n.Retry = append(n.Retry, f.steps...)
		needed = needed || f.journaled || f.expiry != nil || i < r.flushed
		permanent = permanent || f.actions < r.actions
		if f.expiry != nil {
			n.Overdue, n.SameDeadlines = true, n.SameDeadlines && !f.expiry.Renewed
			permanent = permanent || !f.expiry.Renewed
		}
	}
	for _, c := range r.cancels {
		if c.after > returned[0] {
			n.Restart, needed = append(n.Restart, c.step), true
		}
	}
	if n.step = n.Retry[0]; !needed {
		return nil, permanent
	}
	n.Retry = slices.Compact(slices.Sorted(slices.Values(append(n.Retry, n.Restart...))))
	return &n, permanent
}

// maxJoinDepth bounds the search in a returned error, which might wrap itself.
const maxJoinDepth = 10_000

// findFailures returns the indexes of the failures that err consists of, in order. Each error in
// its tree stands for the last failure with its text: an earlier step may have failed with the same
// sentinel and been handled.
func (r *Run) findFailures(err error) (found []int) {
	if len(r.failures) == 0 {
		return nil
	}
	// fmt.Sprint survives an error that is a nil pointer.
	byText := map[string][]int{}
	for i, f := range r.failures {
		for _, e := range f.errs {
			text := fmt.Sprint(e)
			byText[text] = append(byText[text], i)
		}
	}
	claim := func(text string) bool {
		candidates := byText[text]
		if n := len(candidates) - 1; n >= 0 {
			found, byText[text] = append(found, candidates[n]), candidates[:n]
		}
		return len(candidates) > 0
	}
	var walk func(err error, depth int)
	walk = func(err error, depth int) {
		causes := causesOf(err)
		// A loop can nest errors.Join deeply, and the text of each level repeats all below it.
		if (depth < maxErrorDepth || len(causes) < 2) && claim(fmt.Sprint(err)) || depth > maxJoinDepth {
			return
		}
		for _, cause := range causes {
			walk(cause, depth+1)
		}
		if len(causes) > 0 {
			return
		}
		// An error that was wrapped with %v has lost its causes, but ends with their text.
		for text, more := fmt.Sprint(err), true; more; {
			if _, text, more = strings.Cut(text, ": "); more && r.isRecent(byText[text], text) {
				more = !claim(text)
			}
		}
	}
	walk(err, 0)
	slices.Sort(found)
	return slices.Compact(found)
}

// isRecent reports whether a match of the end of a text is reliable: it is the newest failure, or
// the text names its step.
func (r *Run) isRecent(candidates []int, text string) bool {
	return len(candidates) > 0 && (candidates[len(candidates)-1] == len(r.failures)-1 || strings.HasPrefix(text, `step "`))
}
