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

var pausedBy = store.Actor{Name: "ann", Reason: "the warehouse is moving"}

// The worker also keeps serving its other queues.
func TestPausedQueueFinishesRunningRunsAndHoldsWokenOnes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cfg := fast()
	cfg.Queues = []string{"bulk", "default"}
	cfg.ParkAfter = 100 * time.Millisecond
	finish := make(chan struct{})
	b.start(t, cfg, b.open(t, "worker", 4), calls(1),
		workflow.Define("long", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
			select {
			case <-finish:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			return 1, r.Checkpoint(ctx, "half way")
		}),
		workflow.Define("quick", func(context.Context, *workflow.Run, json.RawMessage) (any, error) { return 1, nil }))
	long := b.create(t, store.NewTask{Workflow: "long", Queue: "bulk"})
	parks := b.create(t, store.NewTask{Workflow: "calls", Queue: "bulk"})
	b.await(t, long, "the long run to be executed", func(r row) bool { return r.Owned })
	b.await(t, parks, "the other to be parked", func(row) bool { return strings.HasSuffix(b.kinds(t, parks), "park") })
	if _, err := b.operator.PauseQueue(t.Context(), "bulk", pausedBy); err != nil {
		t.Fatal(err)
	}
	fresh := b.create(t, store.NewTask{Workflow: "quick", Queue: "bulk"})
	b.serve(t, echo)
	b.await(t, parks, "the other to be woken", func(r row) bool { return r.Queued })
	close(finish)
	b.awaitStatus(t, long, protocol.RunSucceeded)
	// This run proves that the worker has polled since the wake-up.
	b.awaitStatus(t, b.create(t, store.NewTask{Workflow: "quick"}), protocol.RunSucceeded)
	for name, r := range map[string]row{"the woken one": b.run(t, parks), "a new one": b.run(t, fresh)} {
		if r.Owned || !r.Queued || r.Epoch > 1 {
			t.Errorf("%s: %+v in a paused queue", name, r)
		}
	}
	if err := b.operator.ResumeQueue(t.Context(), "bulk", pausedBy); err != nil {
		t.Fatal(err)
	}
	b.awaitStatus(t, fresh, protocol.RunSucceeded)
	if r := b.awaitStatus(t, parks, protocol.RunSucceeded); r.Epoch != 2 || r.Attempts > 1 {
		t.Errorf("%+v; want one term before and one after the pause", r)
	}
}
