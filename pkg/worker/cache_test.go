//go:build ci

package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// parkingStore counts the journal entries that a worker reads, and can keep it from acquiring.
type parkingStore struct {
	*store.Store
	entries atomic.Int64
	paused  atomic.Bool
}

func (p *parkingStore) ReadRuns(ctx context.Context, runs []store.Acquired) (map[protocol.RunID]*store.RunState, error) {
	states, err := p.Store.ReadRuns(ctx, runs)
	for _, state := range states {
		p.entries.Add(int64(len(state.Journal)))
	}
	return states, err
}

func (p *parkingStore) AcquireRuns(ctx context.Context, r store.AcquireRequest) ([]store.Acquired, error) {
	if p.paused.Load() {
		return nil, nil
	}
	return p.Store.AcquireRuns(ctx, r)
}

// parker is a worker that parks at every wait.
type parker struct {
	*running
	store *parkingStore
	// started and returned count the calls of the workflow function.
	started, returned atomic.Int64
}

func (b *bundle) startParker(t *testing.T, cacheBytes int, body code) *parker {
	t.Helper()
	p := &parker{store: &parkingStore{Store: b.open(t, "worker", 4)}}
	cfg := fast()
	cfg.ParkAfter, cfg.CacheBytes = time.Millisecond, cacheBytes
	p.running = b.start(t, cfg, p.store, code(func(ctx context.Context, r *workflow.Run) error {
		p.started.Add(1)
		defer p.returned.Add(1)
		return body(ctx, r)
	}).workflow())
	return p
}

func (b *bundle) awaitParks(t *testing.T, run protocol.RunID, n int) {
	t.Helper()
	b.await(t, run, fmt.Sprint("park ", n), func(row) bool { return strings.Count(b.kinds(t, run), "park") >= n })
}

// completeOne waits for a prepared operation and completes it.
func completeOne(t *testing.T, dispatcher *store.Store) {
	t.Helper()
	complete(t, dispatcher, claimOne(t, dispatcher))
}

func claimOne(t *testing.T, dispatcher *store.Store) store.ClaimedOperation {
	t.Helper()
	var claimed []store.ClaimedOperation
	var err error
	eventually(t, "an operation", func() bool {
		claimed, err = dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"echo": 1}, TTL: time.Minute})
		return len(claimed) == 1
	}, func() any { return err })
	return claimed[0]
}

func complete(t *testing.T, dispatcher *store.Store, c store.ClaimedOperation) {
	t.Helper()
	out, err := dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: c.Claim, Call: protocol.NewCallID(), Digest: c.Digest, Status: protocol.OperationSucceeded, Result: c.Body, Basis: "succeeded",
	}})
	if err != nil || out[0].Err != nil {
		t.Fatal(err, out)
	}
}

func TestCachedRunIsNeitherReadNorReplayed(t *testing.T) {
	t.Parallel()
	const steps = 10
	for _, c := range []struct {
		name                string
		cacheBytes          int
		executions, entries int64
	}{
		{"default", worker.DefaultConfig().CacheBytes, 1, 0},
		{"disabled", 0, steps + 1, steps * (steps + 2)},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			p, dispatcher := b.startParker(t, c.cacheBytes, sequence(steps)), b.open(t, "dispatcher", 2)
			run := b.create(t, store.NewTask{Workflow: "w"})
			for i := range steps {
				b.awaitParks(t, run, i+1)
				completeOne(t, dispatcher)
			}
			b.awaitStatus(t, run, protocol.RunSucceeded)
			if executions, entries := p.started.Load(), p.store.entries.Load(); executions != c.executions || entries != c.entries {
				t.Errorf("%d executions read %d entries, want %d and %d", executions, entries, c.executions, c.entries)
			}
		})
	}
}

func TestCachedExecutionIsDroppedAfterAnotherWorkerAdvancedTheRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, dispatcher := b.startParker(t, 1<<20, sequence(3)), b.open(t, "dispatcher", 2)
	run := b.create(t, store.NewTask{Workflow: "w"})
	b.awaitParks(t, run, 1)
	first.store.paused.Store(true)
	second := b.startParker(t, 1<<20, sequence(3))
	// An acquisition that the first worker has in flight may still get the run once.
	parks := 1
	for ; parks < 3 && second.started.Load() == 0; parks++ {
		completeOne(t, dispatcher)
		b.awaitParks(t, run, parks+1)
	}
	second.stop()
	second.wait(t)
	first.store.paused.Store(false)
	b.serve(t, echo)
	b.awaitStatus(t, run, protocol.RunSucceeded)
	if plans := strings.Count(b.kinds(t, run), "plan"); plans != 3 || first.started.Load() != 2 {
		t.Errorf("%d plans, %d executions on the first worker; want 3 and 2", plans, first.started.Load())
	}
	if second.returned.Load() != 1 {
		t.Error("the stopped worker left its cached execution blocked")
	}
}

func TestCacheEvictsItsOldestExecutions(t *testing.T) {
	t.Parallel()
	b := setup(t)
	p := b.startParker(t, 100<<10, sequence(1)) // room for two
	var runs []protocol.RunID
	for i := range 5 {
		runs = append(runs, b.create(t, store.NewTask{Workflow: "w"}))
		b.awaitParks(t, runs[i], 1)
	}
	eventually(t, "three evictions", func() bool { return p.returned.Load() == 3 }, func() any { return p.returned.Load() })
	b.serve(t, echo)
	for _, run := range runs {
		b.awaitStatus(t, run, protocol.RunSucceeded)
	}
	if got := p.started.Load(); got != 8 {
		t.Errorf("%d executions, want 5 and 3 replays", got)
	}
}

func TestResumedCallReturnsResultDespiteExpiredContext(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cancels := make(chan context.CancelCauseFunc, 1)
	p := b.startParker(t, 1<<20, func(ctx context.Context, r *workflow.Run) error {
		ctx, cancel := context.WithCancelCause(ctx)
		cancels <- cancel
		if err := sequence(1)(ctx, r); err != nil {
			return workflow.Fail(err)
		}
		return nil
	})
	run := b.create(t, store.NewTask{Workflow: "w"})
	b.awaitParks(t, run, 1)
	(<-cancels)(context.DeadlineExceeded)
	completeOne(t, b.open(t, "dispatcher", 2))
	if r := b.await(t, run, "the end", func(r row) bool { return r.Status != "running" }); r.Status != "succeeded" || p.started.Load() != 1 {
		t.Errorf("%s after %d executions: %s", r.Status, p.started.Load(), r.Failure)
	}
}

func TestResumedExecutionStopsWhenItsNewLeaseEnds(t *testing.T) {
	t.Parallel()
	b := setup(t)
	resumed, cause := make(chan struct{}), make(chan error, 1)
	b.startParker(t, 1<<20, func(ctx context.Context, r *workflow.Run) error {
		if _, err := (workflow.Tool[any, json.RawMessage]{Name: "echo"}).Call(ctx, r, "a", json.RawMessage(`1`)); err != nil {
			return err
		}
		close(resumed)
		<-ctx.Done()
		cause <- context.Cause(ctx)
		return ctx.Err()
	})
	run := b.create(t, store.NewTask{Workflow: "w"})
	b.awaitParks(t, run, 1)
	completeOne(t, b.open(t, "dispatcher", 2))
	select {
	case <-resumed:
	case <-time.After(limit):
		t.Fatal("the execution did not resume")
	}
	if err := b.operator.CancelRun(t.Context(), run, operator); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-cause:
		if !errors.Is(err, protocol.ErrTerminal) {
			t.Errorf("the context ended with %v", err)
		}
	case <-time.After(limit):
		t.Fatal("the context did not end")
	}
}
