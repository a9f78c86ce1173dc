// Package compensation provides the workflow that undoes the effects of a failed
// or cancelled run. The database creates its run in the transaction that ends the
// original run.
//
// Compensations are ordinary operations, made one at a time in reverse order of
// registration. Each waits until the original effect is confirmed, and is skipped
// if there was none.
//
// A rejected compensation fails the compensation run and leaves the remaining effects in place.
// Compensation resumes when an operator retries that run's task, or settles the effect that could not be undone.
package compensation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Name is the workflow's name; start_compensations writes it.
const Name = "compensation"

// New returns the workflow.
func New() workflow.Workflow { return undoer{} }

type undoer struct{}

func (undoer) Name() string { return Name }

type input struct {
	Steps []step `json:"steps"`
}

type step struct {
	ID          protocol.StepID      `json:"id"`
	OperationID protocol.OperationID `json:"operation_id"`
	Tool        string               `json:"tool"`
	Request     json.RawMessage      `json:"request"`
	Signature   string               `json:"signature"`
}

type result struct {
	Compensated []protocol.OperationID `json:"compensated"`
	Skipped     []protocol.OperationID `json:"skipped"`
}

func (undoer) Run(ctx context.Context, r *workflow.Run) (any, error) {
	var in input
	if err := json.Unmarshal(r.RawInput(), &in); err != nil {
		return nil, stepctx.Undecided(fmt.Errorf("input: %w: %w", protocol.ErrInvalid, err))
	}
	out := result{Compensated: []protocol.OperationID{}, Skipped: []protocol.OperationID{}}
	for _, st := range in.Steps {
		original, err := r.Original(ctx, st.OperationID)
		if errors.Is(err, protocol.ErrNotFound) {
			// The task was created manually and compensates no run.
			err = stepctx.Undecided(err)
		}
		if err != nil {
			return nil, err
		}
		if original.Status != protocol.OperationSucceeded {
			out.Skipped = append(out.Skipped, st.OperationID)
			continue
		}
		if err := undo(ctx, r, st, original.Result); err != nil {
			return nil, err
		}
		out.Compensated = append(out.Compensated, st.OperationID)
	}
	return out, nil
}

// undo makes one call. It ignores the response, which may be too large to read.
func undo(ctx context.Context, r *workflow.Run, st step, result json.RawMessage) error {
	ctx, request, err := stepctx.Fill(ctx, st.ID, st.Request, func(template json.RawMessage) (json.RawMessage, error) {
		return workflow.FillCompensation(template, result)
	})
	if err != nil {
		// The stored result is final, so a retry would fail the same way.
		return stepctx.Undecided(fmt.Errorf("step %q: request: %w", st.ID, err))
	}
	ctx = stepctx.WithUndoSignature(ctx, st.ID, st.Signature)
	results, err := r.CallAll(ctx, workflow.Call{Step: st.ID, Tool: st.Tool, Request: request})
	if err != nil {
		return err
	}
	return results[0].Err
}
