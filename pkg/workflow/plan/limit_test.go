package plan_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

// largeResponses completes every operation with over half of a run's result limit.
type largeResponses struct {
	replay.Offline
	operations []workflow.Operation
}

func (b *largeResponses) Commit(_ context.Context, rec workflow.Record) error {
	for _, in := range rec.Intents {
		b.operations = append(b.operations, workflow.Operation{
			ID: in.ID, RunID: protocol.RunID{1}, Step: in.Step, Version: in.Version, Status: protocol.OperationSucceeded,
			Result: []byte(`"` + strings.Repeat("x", protocol.MaxValueBytes/2) + `"`),
		})
	}
	return nil
}

func (b *largeResponses) Await(context.Context, workflow.Awaited) ([]workflow.Operation, []protocol.Event, error) {
	return b.operations, nil, nil
}

func TestPlanStopsOnceItsResultExceedsTheLimit(t *testing.T) {
	t.Parallel()
	var backend largeResponses
	out := workflow.Execute(t.Context(), plan.New(), workflow.State{Tenant: "t", RunID: protocol.RunID{1}, Input: []byte(`{"steps": [
		{"id": "a", "tool": "t", "request": 1}, {"id": "b", "tool": "t", "request": 2},
		{"id": "c", "tool": "t", "request": 3, "needs": ["a"]}]}`)}, &backend)
	if out.Kind != workflow.Failed || len(backend.operations) != 2 || !strings.Contains(out.Err.Error(), "limit of 64 MiB") {
		t.Errorf("outcome %d after %d operations: %v", out.Kind, len(backend.operations), out.Err)
	}
}

// A copy of every response would double the memory of a wide plan before it reaches the limit.
func TestResponsesAreNotCopied(t *testing.T) {
	t.Parallel()
	var backend largeResponses
	out := workflow.Execute(t.Context(), workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (bool, error) {
		results, err := run.CallAll(ctx, workflow.Call{Step: "a", Tool: "t", Request: 1})
		return err == nil && &results[0].Value[0] == &backend.operations[0].Result[0], err
	}), workflow.State{Tenant: "t", RunID: protocol.RunID{1}}, &backend)
	if string(out.Result) != "true" {
		t.Errorf("shares the stored response: %s, %v", out.Result, out.Err)
	}
}
