package plan

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Name is the workflow's name.
const Name = "plan"

// New returns the plan workflow.
func New() workflow.Workflow { return executor{} }

type executor struct{}

func (executor) Name() string { return Name }

// MaxResponseBytes lets the worker stop reading responses that cannot fit into the plan's result.
func (executor) MaxResponseBytes() int { return protocol.MaxValueBytes }

type result struct {
	Steps map[protocol.StepID]json.RawMessage `json:"steps"`
	// Repeats has the steps that took the result of an earlier operation.
	Repeats map[protocol.StepID]reused `json:"repeats,omitempty"`
}

type reused struct {
	OperationID protocol.OperationID `json:"operation_id"`
	Request     protocol.Comparison  `json:"request"`
	ChangedBy   protocol.OperationID `json:"changed_by,omitempty"`
	Purged      bool                 `json:"purged,omitempty"`
}

// reuse records that a step takes the earlier result, and returns it.
func (r result) reuse(repeat *workflow.RepeatError) json.RawMessage {
	r.Repeats[repeat.Step] = reused{repeat.Earlier, repeat.Request, repeat.ChangedBy, repeat.Purged}
	if repeat.Purged {
		return json.RawMessage(`{"$purged":true}`)
	}
	return repeat.Result
}

func (executor) Run(ctx context.Context, r *workflow.Run) (any, error) {
	s, err := parse(r.RawInput())
	if err != nil {
		return nil, stepctx.Limit("the plan is invalid", err)
	}
	results := make(map[protocol.StepID]json.RawMessage, len(s.steps))
	out := result{results, map[protocol.StepID]reused{}}
	done := func(id protocol.StepID) bool { _, ok := results[id]; return ok }
	size := 0
	for len(results) < len(s.steps) {
		wave := ready(s.steps, done)
		// A signal may take days, so every call that does not need it goes first.
		first := wave[0]
		wave = slices.DeleteFunc(wave, func(st step) bool { return st.signal != nil })
		if len(wave) == 0 {
			if results[first.id], err = first.signal.receive(ctx, r, first.id); err != nil {
				return nil, err
			}
			size += len(results[first.id])
			continue
		}
		answers, err := s.call(ctx, r, wave, out)
		if errors.Is(err, protocol.ErrInvalid) {
			// The stored results are final, so an invalid request can never become valid.
			err = stepctx.Limit("a request of the plan is invalid", err)
		}
		if err != nil {
			return nil, err
		}
		var failed []error
		for i, a := range answers {
			if repeat, ok := errors.AsType[*workflow.RepeatError](a.Err); ok && wave[i].reuse {
				a.Value, a.Err = out.reuse(repeat), nil
			}
			if a.Err != nil {
				failed = append(failed, a.Err)
				continue
			}
			results[a.Step] = a.Value
			size += len(a.Value)
			if a.Oversized != nil {
				results[a.Step] = a.Oversized
			}
		}
		if len(failed) > 0 {
			return nil, errors.Join(failed...)
		}
		// A run that can no longer succeed must not cause further effects.
		if err := protocol.CheckSize(size, protocol.MaxValueBytes); err != nil {
			return nil, stepctx.Limit("the plan's result is too large", fmt.Errorf("result of the run, after %d of %d steps succeeded: %w", len(results), len(s.steps), err))
		}
	}
	return out, nil
}

// call resolves the references in the requests of wave, a group of steps that are ready, and makes their calls together.
func (s spec) call(ctx context.Context, r *workflow.Run, wave []step, earlier result) (_ []workflow.Result, err error) {
	fill := func(template json.RawMessage) (json.RawMessage, error) { return s.fill(template, earlier) }
	calls := make([]workflow.Call, len(wave))
	for i, st := range wave {
		calls[i] = workflow.Call{Step: st.id, Tool: st.tool, Version: st.version, Compensate: st.compensate, Follows: st.follows}
		if ctx, calls[i].Request, err = stepctx.Fill(ctx, st.id, st.request, fill); err != nil {
			// The stored results are final, so a retry would fail the same way.
			return nil, stepctx.Limit("a reference in a request cannot be filled", fmt.Errorf("step %q: request: %w", st.id, err))
		}
		if st.approval {
			calls[i].Hold = workflow.HoldApproval
		}
	}
	return r.CallAll(ctx, calls...)
}
