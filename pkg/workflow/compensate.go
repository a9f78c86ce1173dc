package workflow

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// compensateSuffix turns the id of a step into that of the wait for its compensation. Other ids have no slash.
const compensateSuffix = "/compensate"

// Compensate returns once the effect of an earlier step has been undone.
//
// If the step is a call, Compensate waits for its outcome. If the call succeeded, Compensate runs the call's [Compensation]
// as the step "ID.undo". That compensation does not run again when the run fails. If the call was stopped
// as a repeat, the effect belongs to the earlier call, and the error wraps an [*EffectsError].
//
// If the step is a child, Compensate waits for the child to end. A child that succeeded is compensated now, with its descendants.
// A child that failed or was cancelled compensates itself. The error wraps an [*EffectsError] if an effect stays
// that should have been undone, or if a child has succeeded with effects and no compensation.
func (r *Run) Compensate(ctx context.Context, id StepID) error {
	var call *batch
	wait := id + compensateSuffix
	f := r.start(ctx, wait, "Compensate", func(context.Context) (source, error) {
		r.compensatedAfter = len(r.failures)
		if child, ok := r.journal.children[id]; ok {
			return &compensationSource{Run: r, id: wait, child: child.TaskID, name: "compensated/" + string(child.TaskID)}, nil
		}
		op, ok := r.journal.latest(id)
		if succeeded, found := r.journal.find(id, operation.mayHaveEffect); found {
			op = succeeded
		}
		if !ok || r.journal.undoOf(op) == nil {
			return nil, r.errNoCompensation(id)
		}
		call = &batch{Run: r, calls: []pendingCall{{op: op}}}
		return outcomeSource{call, wait}, nil
	})
	if _, isChild := r.journal.children[id]; isChild {
		put(&r.journal.compensated, id, true)
		r.sequels.mark(id)
	}
	if r.journal.undos[wait] {
		r.countUndo()
	}
	if _, err := (Future[struct{}]{f}).Get(ctx); err != nil || call == nil {
		return err
	}
	op := r.journal.last(call.calls[0].op)
	if op.Status != protocol.OperationSucceeded {
		return nil
	}
	if _, registered := r.journal.latest(id + ".undo"); !registered {
		if err := r.awaitLateAttempts(ctx, op.ID); err != nil {
			return err
		}
	}
	undo := r.journal.undoOf(op)
	ctx, request, err := stepctx.Fill(ctx, id+".undo", undo.Request, func(template json.RawMessage) (json.RawMessage, error) {
		result, err := fromStorable(op.Result)
		if err != nil {
			return nil, err
		}
		return FillCompensation(template, result)
	})
	if err != nil {
		return stepctx.Limit("a reference in an undo cannot be filled", fmt.Errorf("compensation of step %q: request: %w", id, err))
	}
	ctx = stepctx.WithUndoSignature(ctx, id+".undo", undo.Signature)
	results, err := r.callAll(ctx, callOptions{undoes: id}, Call{Step: id + ".undo", Tool: undo.Tool, Request: request})
	if err != nil {
		return err
	}
	return results[0].Err
}

// awaitLateAttempts waits until no earlier attempt of a repeatable call can restore the effect after its undo. The wait is not
// journaled, so it ignores the deadline of ctx, which the undo's call then observes.
func (r *Run) awaitLateAttempts(ctx context.Context, id protocol.OperationID) error {
	if r.worker == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	left, err := r.worker.InFlight(ctx, id)
	if err == nil && left > 0 {
		err = r.backend.Pause(ctx, left)
	}
	return r.recordStop(err)
}

// Discharge drops the [Compensation] of an earlier call, whose effect then stays if the run fails.
// For a child, it drops the compensations that the run inherits from it and its descendants.
func (r *Run) Discharge(ctx context.Context, id StepID) error {
	if err := r.enter(ctx); err != nil {
		return err
	}
	defer r.leave()
	step := id + "/discharge"
	if err := r.take(step, "Do"); err != nil {
		return err
	}
	r.sequels.count++
	if r.journal.steps[step].Discharge != "" {
		return nil
	}
	child, isChild := r.journal.children[id]
	if op, ok := r.journal.latest(id); !isChild && (!ok || r.journal.undoOf(op) == nil) {
		return r.errNoCompensation(id)
	}
	return r.saveEvent(ctx, step, record{Discharge: id, DischargedChild: child.TaskID}, nil)
}

// errNoCompensation returns the error for a step that has no compensation. It marks the error as a bug unless the step
// has failed: correct code may try to undo a call that timed out before it was registered.
func (r *Run) errNoCompensation(id protocol.StepID) error {
	err := fmt.Errorf("%w: step %q has registered no call with a compensation", protocol.ErrInvalid, id)
	if _, failed := r.sequels.before[id]; !failed {
		err = bug("it names a step that has no undo", err)
	}
	return stepctx.Limit("it names a step that has registered no call", err)
}

// undoOf returns the compensation of op, or of the operation that it amends.
func (j *journal) undoOf(op operation) *Undo {
	for _, earlier := range slices.Backward(j.calls[op.Step]) {
		if undo, ok := j.compensations[earlier.ID]; ok && earlier.RunID == op.RunID && earlier.Version <= op.Version {
			return undo
		}
	}
	return nil
}

// outcomeSource waits until a call is final, and cancels nothing.
type outcomeSource struct {
	call *batch
	id   protocol.StepID
}

func (s outcomeSource) poll(ctx context.Context, w *waitSet) (time.Time, bool) {
	return s.call.poll(ctx, w)
}

func (s outcomeSource) outcome(ctx context.Context) (json.RawMessage, error) {
	if _, final := s.poll(ctx, &waitSet{}); !final {
		return nil, s.call.fail(s.id, decision(s.call.interrupted(ctx, s.id, true)))
	}
	if op := s.call.journal.last(s.call.calls[0].op); op.Repeats != "" && !s.call.wentOnAfter(op) {
		left := &EffectsError{[]protocol.Effect{{TaskID: s.call.TaskID(), OperationID: op.ID, Tool: op.Tool, Status: op.Status}}}
		return nil, s.call.fail(s.id, decision(fmt.Errorf("%w: step %q is not compensated: it repeats operation %s, whose effect stands: %w",
			protocol.ErrInvalid, op.Step, op.Repeats, left)))
	}
	return json.RawMessage("null"), nil
}

// compensationSource waits for the event "compensated/<task id>". The database reports that event once the child has ended and
// none of its compensations is still running.
type compensationSource struct {
	*Run
	id    protocol.StepID
	child protocol.TaskID
	name  string
}

// countUndo notes that the code has had a child compensated. Like a call, that may be a reaction to an error.
func (r *Run) countUndo() {
	r.actions++
	r.sequels.count++
}

func (s *compensationSource) poll(ctx context.Context, w *waitSet) (time.Time, bool) {
	if s.journal.steps[s.id].Do != nil {
		return time.Time{}, true
	}
	e, ready := s.mailbox.events[s.name]
	if ready && e.Status == protocol.RunSucceeded && !s.journal.undos[s.id] {
		ready = false
		delete(s.mailbox.events, s.name)
		s.startUndo(ctx)
	}
	if !ready {
		w.Events = append(w.Events, s.name)
		w.timers = append(w.timers, time.Now().Add(s.undoPause()))
	}
	return time.Time{}, ready
}

// startUndo has the database compensate the child. An error ends the execution.
func (s *compensationSource) startUndo(ctx context.Context) {
	requested := milestone{undone: s.child}.describe
	if ctx.Err() != nil || s.checkSkipped(s.skippedBefore(span{}), requested, true, func(milestone) string { return reasonSkipped }) != nil {
		return
	}
	put(&s.journal.undos, s.id, true)
	s.countUndo()
	_ = s.saveEvent(ctx, s.id, record{Cancel: &cancelRecord{Child: s.child, Undo: true}}, nil)
}

func (s *compensationSource) outcome(ctx context.Context) (json.RawMessage, error) {
	done := json.RawMessage("null")
	switch e, ready := s.mailbox.events[s.name]; {
	case s.journal.steps[s.id].Do != nil:
		return done, nil
	case len(e.Effects) > 0:
		return nil, s.fail(s.id, decision(fmt.Errorf("%w: task %s is not compensated: %w", protocol.ErrInvalid, s.child, &EffectsError{e.Effects})))
	case !ready:
		return nil, s.fail(s.id, decision(s.interrupted(ctx, s.id, true)))
	}
	return done, s.abort(s.save(ctx, RecordStep, s.id, record{Do: done}, nil))
}
