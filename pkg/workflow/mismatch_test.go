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
		out := workflow.Execute(t.Context(), workflow.Define("test", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
			return workflow.Tool[any, json.RawMessage]{Name: "pay"}.Call(ctx, r, step, 1)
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
		wf := workflow.Define("test", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (json.RawMessage, error) {
			step := protocol.StepID("first")
			if _, err := r.LastCheckpoint(&step); err != nil {
				return nil, err
			}
			return workflow.Tool[any, json.RawMessage]{Name: "pay"}.Call(ctx, r, step, 1)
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

func TestChangedCodeBlocksAndRegistersNothing(t *testing.T) {
	t.Parallel()
	type code func(context.Context, *workflow.Run) error
	call := func(step protocol.StepID, version protocol.EffectVersion) code {
		return func(ctx context.Context, r *workflow.Run) error {
			_, err := r.CallAll(ctx, workflow.Call{Step: step, Tool: "pay", Request: step, Version: version})
			return err
		}
	}
	for name, tc := range map[string]struct {
		before, after code
		reason        string
	}{
		"rollback past a patch": {
			before: func(ctx context.Context, r *workflow.Run) error {
				_, err := r.Patched(ctx, "use-wallet")
				return errors.Join(err, call("wallet", 1)(ctx, r))
			},
			after: call("card", 1), reason: "a recorded call was skipped",
		},
		"rollback past a raised version": {before: call("card", 2), after: call("card", 1), reason: "the effect version went back"},
		"the code fails before a recorded call": {
			before: call("card", 1), reason: "a recorded call was skipped",
			after: func(context.Context, *workflow.Run) error { return workflow.Fail(errors.New("new validation")) },
		},
		"result type": {before: doZero[string], after: doZero[int], reason: "the recorded result does not fit its type"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLedger()
			execute := func(c code) workflow.Outcome {
				wf := workflow.Define("test", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (bool, error) { return true, c(ctx, r) })
				return workflow.Execute(t.Context(), wf, l.state("null"), l)
			}
			succeeded(t, execute(tc.before), "true")
			registered := len(l.ops)
			out := execute(tc.after)
			if m, ok := errors.AsType[*workflow.MismatchError](out.Err); !ok || m.Reason != tc.reason || out.Kind != workflow.Retry {
				t.Errorf("outcome = %+v, want a block because %s", out, tc.reason)
			}
			if len(l.ops) != registered {
				t.Errorf("%d operations, want %d", len(l.ops), registered)
			}
		})
	}
}

func doZero[T string | int](ctx context.Context, r *workflow.Run) error {
	_, err := workflow.Do(ctx, r, "quote", func(context.Context) (zero T, _ error) { return zero, nil })
	return err
}

func TestCodeSeesTheSameErrorOnReplay(t *testing.T) {
	t.Parallel()
	l, unlisted := newLedger(), errors.New("no quote")
	wf := workflow.Define("test", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (json.RawMessage, error) {
		_, err := workflow.Do(ctx, r, "quote", func(context.Context) (int, error) { return 0, unlisted })
		return workflow.Tool[any, json.RawMessage]{Name: "pay"}.Call(ctx, r, "report", fmt.Sprintf("%T: %[1]v", err))
	})
	for range 2 {
		if out := workflow.Execute(t.Context(), wf, l.state("null"), l); out.Kind != workflow.Succeeded {
			t.Fatal(out.Err)
		}
	}
}
