package store_test

import (
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// A result notification names its operation. The runs channel is notified only if a run was woken,
// because each such notification costs a poll.
func TestResultNotificationNamesOperationAndWakesOnlyParkedRuns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	live, parked := b.running(), b.running()
	awake, asleep := live.plan("s", "awake", keyed), parked.plan("s", "asleep", keyed)
	parked.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{asleep.ID} })
	// Close these stores so that they send no more notifications.
	b.operator.Close()
	b.worker.Close()

	results, runs := make(chan store.Hint, 10), make(chan store.Hint, 10)
	var work sync.WaitGroup
	listener := b.open("reconciler", nil)
	t.Cleanup(work.Wait)
	t.Cleanup(listener.Close)
	for channel, heard := range map[string]chan store.Hint{store.ChannelResults: results, store.ChannelRuns: runs} {
		work.Go(func() { _ = listener.Listen(b.ctx, channel, func(h store.Hint) { heard <- h }) })
	}
	hear := func(heard chan store.Hint) store.Hint {
		select {
		case h := <-heard:
			return h
		case <-b.ctx.Done():
			t.Fatal("no notification arrived")
			return store.Hint{}
		}
	}
	// The first notification shows that the listener is ready.
	hear(results)
	hear(runs)
	for _, op := range []store.NewOperation{awake, asleep} {
		if out := b.complete(result(b.claim(op.Tool, 1, ttl)[0], protocol.OperationSucceeded)); out.Err != nil {
			t.Fatal(out.Err)
		}
		if h := hear(results); !h.Concerns(op.ID) || h.Concerns("default/another/s/1") {
			t.Errorf("the hint about %s is %+v", op.ID, h)
		}
	}
	hear(runs)
	select {
	case h := <-runs:
		t.Errorf("a run was offered that was not parked: %+v", h)
	default:
	}
}
