//go:build ci

package worker_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestResponseLimitFailsOnlyTheRunThatExceedsIt(t *testing.T) {
	t.Parallel()
	response := json.RawMessage(`"` + strings.Repeat("x", 1<<20-2) + `"`)
	twoCalls := func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
		_, err := r.CallAll(ctx, workflow.Call{Step: "a", Tool: "echo", Request: 1}, workflow.Call{Step: "b", Tool: "echo", Request: 2})
		return nil, err
	}
	for name, parkAfter := range map[string]time.Duration{"waiting": time.Hour, "replayed": time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, cfg := setup(t), fast()
			cfg.ParkAfter = parkAfter
			over := b.create(t, store.NewTask{TaskID: "over", Workflow: "over"})
			exact := b.create(t, store.NewTask{TaskID: "exact", Workflow: "exact"})
			unlimited := b.create(t, store.NewTask{TaskID: "unlimited", Workflow: "unlimited"})
			b.start(t, cfg, b.open(t, "worker", 4), workflow.Define("unlimited", twoCalls),
				limitedWorkflow{workflow.Define("over", twoCalls), 1 << 20}, limitedWorkflow{workflow.Define("exact", twoCalls), 2 << 20})
			if name == "replayed" {
				b.await(t, over, "parked", func(row) bool { return strings.Contains(b.kinds(t, over), "park") })
			}
			b.serve(t, func(store.ClaimedOperation) json.RawMessage { return response })
			if got := b.awaitStatus(t, over, protocol.RunFailed); !strings.Contains(string(got.Failure), "limit of 1 MiB") {
				t.Errorf("failure = %s", got.Failure)
			}
			b.awaitStatus(t, exact, protocol.RunSucceeded)
			b.awaitStatus(t, unlimited, protocol.RunSucceeded)
		})
	}
}
