package workflow_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// An encrypted request is bound to its operation id, so its digest changes with the step id.
func TestRenamedStepWithAnEncryptedRequestBlocks(t *testing.T) {
	t.Parallel()
	l := newLedger()
	for _, step := range []protocol.StepID{"charge", "payment"} {
		state := l.state("null")
		state.Seal = func(_, document, _ string, request json.RawMessage, _ *protocol.Sealing, _ bool) (json.RawMessage, *protocol.Sealing, error) {
			return fmt.Appendf(nil, "[%q,%s]", document, request), &protocol.Sealing{}, nil
		}
		out := workflow.Execute(t.Context(), workflow.New("test", func(ctx context.Context, r *workflow.Run) (any, error) {
			return r.Call(ctx, step, "pay", 1)
		}), state, l)
		if _, blocked := errors.AsType[*workflow.MismatchError](out.Err); blocked != (step == "payment") || len(l.ops) != 1 {
			t.Errorf("step %s: %v, with %d operations", step, out.Err, len(l.ops))
		}
	}
}

func TestStepsBeforeACheckpointMayBeSkipped(t *testing.T) {
	t.Parallel()
	for after, want := range map[int]workflow.OutcomeKind{1: workflow.Succeeded, 0: workflow.Retry} {
		l := newLedger()
		wf := workflow.Define("test", func(ctx context.Context, r *workflow.Run) (json.RawMessage, error) {
			step := protocol.StepID("first")
			if _, err := r.LastCheckpoint(&step); err != nil {
				return nil, err
			}
			return r.Call(ctx, step, "pay", 1)
		})
		succeeded(t, workflow.Execute(t.Context(), wf, l.state("null"), l), "1")
		state := l.state("null")
		state.Checkpoint = json.RawMessage(`"second"`)
		state.Checkpoints = []workflow.CheckpointEntry{{Payload: state.Checkpoint, After: after}}
		if out := workflow.Execute(t.Context(), wf, state, l); out.Kind != want || out.Skipped != nil {
			t.Errorf("checkpoint after %d entries: %+v", after, out)
		}
	}
}
