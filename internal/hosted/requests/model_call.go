package requests

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// callForModel returns every outcome of a call as text. A framework would take an error for a reason to call again.
func (e *execution) callForModel(root, ctx context.Context, r *callRequest) (raw, error) {
	agent, ok := ctx.Value(relay.AgentKey{}).(relay.Agent)
	if !ok {
		return nil, errNoAgent
	}
	agenda, place := e.sequence.placeOf(r)
	r.withdrawn = agenda.isStopped(place)
	call := e.call
	if r.child {
		call = e.callChild
	}
	result, outcome := call(ctx, r)
	r.outcome = outcome
	// If the next model request fails the run, a task retry must not repeat a call whose failure the model has read.
	if isDefiniteFailure(outcome) && e.engine.Ended() == nil {
		if err := e.engine.Flush(root); err != nil {
			return nil, err
		}
	}
	if errors.Is(outcome, context.DeadlineExceeded) && r.scope == "" {
		// Besides telling the model of the timeout, raise it in the workflow. In older journals, only the model was told.
		// Patched returns false for those calls, so their runs replay unchanged.
		raises, err := e.run.Patched(root, string(r.ID)+"/timeout")
		if err != nil {
			return nil, err
		}
		if raises {
			r.timedOut = outcome
		}
	}
	text, done := agent.Describe(e.run, relay.Outcome{Step: r.ID, Fixed: r.Fixed, Withdrawn: r.withdrawn, Result: result, Err: outcome})
	agenda.noteOutcome(place, done)
	return json.Marshal(text)
}

// isDefiniteFailure reports whether a call was rejected, denied or withdrawn, or a child has ended without a result.
func isDefiniteFailure(outcome error) bool {
	_, call := errors.AsType[*workflow.CallError](outcome)
	_, child := errors.AsType[*workflow.ChildError](outcome)
	return call || child
}

// callChild runs the child that a model has asked for. If the child fails, callChild waits for its undos. The model could
// otherwise start the same work again while they are still running.
func (e *execution) callChild(ctx context.Context, r *callRequest) (raw, error) {
	if r.withdrawn { // the step keeps the call's place in a replay
		_, err := workflow.Do(ctx, e.run, r.ID, func(context.Context) (string, error) { return "withdrawn", nil })
		return nil, cmp.Or[error](err, &workflow.CallError{Status: protocol.OperationCancelled})
	}
	result, err := workflow.Child[raw, raw](r.Name).Call(ctx, e.run, r.ID, r.Value)
	if !isDefiniteFailure(err) {
		return result, err
	}
	undoErr := e.run.Compensate(ctx, r.ID)
	left, someLeft := errors.AsType[*workflow.EffectsError](undoErr)
	if !someLeft {
		return nil, cmp.Or(undoErr, err)
	}
	made, hasEffects := errors.AsType[*workflow.EffectsError](err)
	if !hasEffects {
		return nil, err
	}
	for i, effect := range made.Effects {
		if slices.ContainsFunc(left.Effects, func(l protocol.Effect) bool { return l.OperationID == effect.OperationID }) {
			made.Effects[i].Undone = false // an operator has given its undo up
		}
	}
	return nil, err
}
