package store_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func newOwners(n int) []protocol.Owner {
	owners := make([]protocol.Owner, n)
	for i := range owners {
		owners[i] = protocol.NewOwner()
	}
	return owners
}

// takeAs acquires up to n runs of two workflows and two queues.
func (b *bundle) takeAs(worker string, n int) (runs []protocol.RunID) {
	b.t.Helper()
	got, err := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
		Owners: newOwners(n), Workflows: []string{"wf", "zz", "wf"}, Queues: []string{"default", "other"}, TTL: time.Hour, Worker: worker,
	})
	if err != nil {
		b.t.Fatal(err)
	}
	for _, a := range got {
		runs = append(runs, a.Lease.RunID)
	}
	return runs
}

func (b *bundle) expectOrder(want ...protocol.RunID) {
	b.t.Helper()
	for i, run := range want {
		if got := b.takeAs("test", 1); !slices.Equal(got, []protocol.RunID{run}) {
			b.t.Fatalf("acquisition %d took %v, want %s", i+1, got, run)
		}
	}
}

func TestRunsAreOrderedAcrossWorkflowsAndQueues(t *testing.T) {
	t.Parallel()
	b := setup(t)
	task := func(workflow, queue string, priority int) protocol.RunID {
		return b.task(func(n *store.NewTask) { n.Workflow, n.Queue, n.Priority = workflow, queue, priority })
	}
	first, second, third := task("zz", "other", 0), task("wf", "other", 0), task("zz", "default", 0)
	b.queue(300)
	b.expectOrder(task("zz", "other", -1000), first, second, third)
}

func TestStartedRunsGoBeforeNewOnesOfTheirPriority(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queue(300)
	woken, crashed, released, retried := b.running(), b.running(), b.running(), b.running()
	// They return to the queue in reverse order.
	retried.must(store.WriteRetry, nil)
	released.release()
	crashed.must(store.WriteCheckpoint, func(w *store.Write) { w.TTL = time.Millisecond })
	b.until("the requeue", func() bool {
		swept, err := b.worker.RequeueExpired(b.ctx, 10)
		return err == nil && len(swept) == 1
	})
	op := woken.plan("a", "pay", keyed)
	woken.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{op.ID} })
	b.complete(result(b.claim("pay", 1, time.Minute)[0], protocol.OperationSucceeded))
	urgent := b.task(func(n *store.NewTask) { n.Priority = -1 })
	b.expectOrder(urgent, woken.lease.RunID, crashed.lease.RunID, released.lease.RunID, retried.lease.RunID)
}

func TestAcquisitionFillsItsBatchBehindLockedRuns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queue(100)
	defer b.hold(`SELECT FROM leasehold.run_queue FOR UPDATE`)()
	b.queue(5)
	if got := b.takeAs("test", 4); len(got) != 4 {
		t.Errorf("took %d runs, want 4", len(got))
	}
}

func TestWokenRunIsBrieflyReservedForTheWorkerThatCachedIt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	// The test moves the time at which the run became ready, so that it does not race the reservation.
	woken := func(ago string) protocol.RunID {
		h := b.running()
		h.must(store.WritePark, func(w *store.Write) { w.Payload, w.Wait.Timeout = []byte(`{"cached_by":"a"}`), time.Hour })
		b.asSuperuser(`UPDATE leasehold.run_queue SET ready = true, available_at = now() - interval '` + ago + `'`)
		return h.lease.RunID
	}
	run := woken("-1 hour")
	if got := b.takeAs("b", 1); len(got) != 0 {
		t.Fatal("another worker took the reserved run")
	}
	if got := b.takeAs("a", 1); !slices.Contains(got, run) {
		t.Fatal("the caching worker did not get its run")
	}
	run = woken("2 seconds")
	if !slices.Contains(b.takeAs("b", 1), run) {
		t.Fatal("the reservation did not end")
	}
}

func TestWriteReportsAWaitThatTimedOut(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	defer b.hold(lockLease, h.lease.RunID.String())()
	res := h.write(store.WriteCheckpoint, func(w *store.Write) { w.TTL = time.Second })
	if !errors.Is(res.Err, protocol.ErrBusy) || res.LockWait != 100*time.Millisecond {
		t.Errorf("waited %s: %v", res.LockWait, res.Err)
	}
}
