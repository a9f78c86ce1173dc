package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// note is a journal entry for something, other than a result, that code can branch on. One field
// is set. Notes are kept in memory until the next write or wait, so an error that the workflow
// returns at once is never journaled, and its step runs again.
type note struct {
	// Error is an error of the step that the code handled.
	Error *errorRecord `json:"error,omitempty"`
	// Rejected says that the code handled a rejection of the step's operation.
	Rejected bool `json:"rejected,omitempty"`
	// Reused says that an earlier effect version, or an earlier run's rejection, answered the
	// step. A worker of journal format 1 would send the call again.
	Reused bool `json:"reused,omitempty"`
	// TimeoutMillis is what was left of the context's deadline when the step first waited.
	TimeoutMillis *int64 `json:"timeout_ms,omitempty"`
	// Patched is the answer of [Run.Patched].
	Patched *bool `json:"patched,omitempty"`
	// Retry names steps whose journaled error the workflow returned after all.
	Retry []protocol.StepID `json:"retry,omitempty"`
	// Allowed is a mismatch that an operator let the run continue past, and Excused the steps
	// that were skipped at that time.
	Allowed *protocol.Mismatch `json:"allowed,omitempty"`
	Excused []protocol.StepID  `json:"excused,omitempty"`
	// Skipped lists possible effects that the run's last execution did not reach.
	Skipped []protocol.OperationID `json:"skipped,omitempty"`

	step protocol.StepID
}

// flush journals the pending notes.
func (r *Run) flush(ctx context.Context) error {
	for ; len(r.pending) > 0; r.pending = r.pending[1:] {
		n := &r.pending[0]
		payload, err := toStorable(record{Note: n})
		if err == nil {
			err = r.saw(r.backend.Commit(ctx, Record{Kind: RecordStep, Step: n.step, Payload: payload, Note: true}))
		}
		if err != nil {
			return r.abort(fmt.Errorf("save outcome of step %q: %w", n.step, err))
		}
	}
	r.flushed = len(r.failures)
	return nil
}

func decodeNote(payload json.RawMessage) (*note, error) {
	raw, err := fromStorable(payload)
	if err != nil {
		return nil, err
	}
	var rec record
	err = json.Unmarshal(raw, &rec)
	return rec.Note, err
}

// stepFailure is what one call of the handle returned to the code as errors.
type stepFailure struct {
	steps []protocol.StepID
	errs  []error
	// journaled says that a replay would fail the same way even without a flush.
	journaled bool
}

// fail returns err as the outcome of a step, and queues it for the journal.
func (r *Run) fail(id protocol.StepID, err error) error {
	if r.over() != nil {
		return err // it ended the execution, and says nothing about the step
	}
	if cause := context.Cause(r.ctx); cause != nil {
		// The step was told to stop. A workflow that swallows the error must not go on.
		return r.saw(&Stopped{Cause: cause})
	}
	rec := recordError(err, 0, encodeFields)
	if r.options.Strict {
		err = rec.replay(r.options.Errors)
	}
	r.pending = append(r.pending, note{step: id, Error: rec})
	timerExpired := len(r.deadlines) > 0 && errors.Is(err, context.DeadlineExceeded)
	r.failures = append(r.failures, stepFailure{[]protocol.StepID{id}, []error{err}, timerExpired})
	return err
}

// mergeFailures lets the failures from index from on be retried together, because the code got
// them as one error.
func (r *Run) mergeFailures(from int) {
	if len(r.failures)-from < 2 {
		return
	}
	merged := stepFailure{journaled: true}
	for _, f := range r.failures[from:] {
		merged.steps, merged.errs = append(merged.steps, f.steps...), append(merged.errs, f.errs...)
	}
	r.failures = append(r.failures, merged)
}

// replayError returns the journaled error of a step, or nil.
func (r *Run) replayError(id protocol.StepID) error {
	failed, ok := r.journal.errors[id]
	if !ok {
		return nil
	}
	r.strictAfter = min(r.strictAfter, failed.position)
	err := failed.record.replay(r.options.Errors)
	r.failures = append(r.failures, stepFailure{[]protocol.StepID{id}, []error{err}, true})
	return err
}

// stepsToRetry returns the steps whose journaled error the workflow returned. Only the last
// match counts: an earlier step may have failed with the same sentinel and been handled.
func (r *Run) stepsToRetry(returned error) []protocol.StepID {
	for i, f := range slices.Backward(r.failures) {
		if !slices.ContainsFunc(f.errs, func(err error) bool {
			// The second case is an error that was wrapped with %v.
			return errors.Is(returned, err) || i == len(r.failures)-1 && strings.HasSuffix(returned.Error(), ": "+err.Error())
		}) {
			continue
		}
		if f.journaled || i < r.flushed {
			return f.steps
		}
		break
	}
	return nil
}

// Patched reports whether the run should take the new code path marked by id. It
// is false only for runs that had already passed this point. The result is
// journaled and is the same for every call with this id. Remove the old path once
// no run can replay it.
func (r *Run) Patched(ctx context.Context, id string) (bool, error) {
	if err := r.enter(ctx); err != nil {
		return false, err
	}
	defer r.leave()
	p, ok := r.journal.patches[id]
	if !ok {
		p.applied = r.reached >= r.journal.end
		r.pending = append(r.pending, note{step: protocol.StepID(id), Patched: &p.applied})
	}
	p.reached = true
	r.journal.patches[id] = p
	return p.applied, nil
}
