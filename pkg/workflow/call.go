package workflow

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Call describes an operation for [Run.CallAll].
type Call struct {
	Step StepID
	Tool string
	// Request is marshalled to JSON. A json.RawMessage is used unchanged.
	Request any
	// Version is the effect's version; 0 means 1. Raise it when you change the request of a
	// step that live runs may have registered. An earlier version that is unsent is cancelled
	// and replaced. One that was sent is awaited, and if it succeeded, its result is returned.
	Version protocol.EffectVersion
	// Hold is empty, or [HoldApproval] to require approval. Any other value also requires approval.
	Hold string
	// Compensate optionally undoes the effect if the run fails or is cancelled. It
	// cannot change once the operation is registered.
	Compensate *Compensation
	// Repeat sends this version even if an earlier one has succeeded: a second effect.
	Repeat bool
	// Follows names an earlier operation that this call repeats on purpose, so that the tool's once_within does not
	// stop the call. Only one call can follow a given operation. A second call that names it is stopped as a repeat of
	// the first call that did.
	Follows OperationID
}

// HoldApproval holds an operation until an operator approves it. A denied
// operation is cancelled.
const HoldApproval = vocab.HoldApproval

// storedHold returns the ledger's hold for a [Call.Hold]. A workflow's own name is never stored, because it could be
// that of a hold which is lifted without an operator.
func storedHold(hold string) string {
	switch hold {
	case "":
		return ""
	case hosting.HoldUnwanted:
		return vocab.HoldUnwanted
	}
	return HoldApproval
}

// Result is the outcome of one [Call].
type Result struct {
	Step protocol.StepID
	// Value is the tool's result, as JSON.
	Value json.RawMessage
	// Err is nil, a *CallError or a *RepeatError.
	Err error
	// Oversized is the ledger's placeholder for a response that exceeded the tool's max_answer.
	// The effect exists, so Err is nil. Value is then not valid JSON, and every use of it fails.
	Oversized json.RawMessage
}

// CallAll registers all calls and then waits for all of them, even if some fail. Results are in the order of calls.
// Registration is atomic for up to 100 calls that total at most 512 KiB. A larger group takes several writes.
func (r *Run) CallAll(ctx context.Context, calls ...Call) ([]Result, error) {
	return r.callAll(ctx, callOptions{}, calls...)
}

func (r *Run) callAll(ctx context.Context, options callOptions, calls ...Call) ([]Result, error) {
	if err := r.enter(ctx); err != nil {
		return nil, err
	}
	defer r.leave()
	if len(calls) == 0 {
		return []Result{}, nil
	}
	// The deadline and any error of the whole group are journaled under the smallest step id, so that a replay finds them even
	// if the order of the calls changes.
	id := calls[0].Step
	for _, c := range calls {
		if err := r.take(c.Step, "Call"); err != nil {
			return nil, err
		}
		id = min(id, c.Step)
	}
	ctx = r.withDeadline(ctx, id, true)
	if err := r.replayError(id); err != nil {
		return nil, err
	}
	b, err := r.newBatch(id, options, calls...)
	if err != nil {
		return nil, r.fail(id, err)
	}
	if err := b.start(ctx); err != nil {
		return nil, b.abandon(ctx, err)
	}
	if _, err := r.waitFor(ctx, false, &future{source: b}); err != nil {
		return nil, err
	}
	return b.finish(ctx)
}

// intent builds the unsealed intent of a call.
func (r *Run) intent(c Call) (Intent, error) {
	if c.Version == 0 {
		c.Version = 1
	}
	id, err := protocol.NewOperationID(r.state.Tenant, r.state.RunID, c.Step, c.Version)
	if err != nil {
		if protocol.ValidateStepID(c.Step) != nil {
			err = bug(invalidStepID, err)
		}
		return Intent{}, fmt.Errorf("name operation of step %q: %w", c.Step, err)
	}
	if c.Follows != "" {
		if _, err := protocol.ParseOperationID(c.Follows); err != nil {
			return Intent{}, stepctx.Limit("a call follows an invalid operation id", fmt.Errorf("step %q: follows: %w", c.Step, err))
		}
	}
	raw, err := json.Marshal(c.Request)
	if err != nil {
		return Intent{}, fmt.Errorf("encode request of step %q: %w", c.Step, unencodable("a call's request", err))
	}
	if err := protocol.CheckSize(len(raw), protocol.MaxValueBytes); err != nil {
		return Intent{}, stepctx.Limit("a call's request is too large", fmt.Errorf("request of step %q: %w", c.Step, err))
	}
	body, digest, err := protocol.DigestRequest(raw)
	if err != nil {
		return Intent{}, fmt.Errorf("request of step %q: %w", c.Step, unencodable("a call's request", err))
	}
	undo, err := c.Compensate.register()
	if err != nil {
		return Intent{}, fmt.Errorf("compensation of step %q: %w", c.Step, bug("an undo is invalid", err))
	}
	return Intent{
		ID: id, Step: c.Step, Version: c.Version,
		Tool: c.Tool, Digest: digest, Body: body, Hold: storedHold(c.Hold), Compensate: undo,
	}, nil
}
