//go:build ci

package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// blackhole is a store that can simulate a network partition: once cut is set, calls block until
// their context ends.
type blackhole struct {
	*store.Store
	cut atomic.Bool
}

func (b *blackhole) swallow(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (b *blackhole) AcquireRuns(ctx context.Context, r store.AcquireRequest) ([]store.Acquired, error) {
	if b.cut.Load() {
		return nil, b.swallow(ctx)
	}
	return b.Store.AcquireRuns(ctx, r)
}

func (b *blackhole) Commit(ctx context.Context, w store.Write) store.WriteResult {
	if b.cut.Load() {
		_ = b.swallow(ctx)
		return store.WriteResult{Err: protocol.ErrOutcomeUnknown}
	}
	return b.Store.Commit(ctx, w)
}

func (b *blackhole) RenewLeases(ctx context.Context, leases []protocol.Lease, ttl time.Duration) ([]store.RenewOutcome, error) {
	if b.cut.Load() {
		return nil, b.swallow(ctx)
	}
	return b.Store.RenewLeases(ctx, leases, ttl)
}

func (b *blackhole) ConfirmLease(ctx context.Context, lease protocol.Lease, ttl time.Duration) error {
	if b.cut.Load() {
		return b.swallow(ctx)
	}
	return b.Store.ConfirmLease(ctx, lease, ttl)
}

func TestPartitionedWorkerCancelsStepWithinLeaseTTL(t *testing.T) {
	t.Parallel()
	b := setup(t)
	st := &blackhole{Store: b.open(t, "worker", 4)}
	cfg := fast()
	cfg.LeaseTTL, cfg.HeartbeatInterval, cfg.HeartbeatTimeout = 4*time.Second, time.Second, time.Second
	type end struct {
		cause error
		after time.Duration
	}
	ended := make(chan end, 1)
	var later atomic.Int32
	b.start(t, cfg, st, workflow.Define("calls", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
		_, err := workflow.Do(ctx, r, "long", func(ctx context.Context) (any, error) {
			st.cut.Store(true)
			from := time.Now()
			<-ctx.Done()
			ended <- end{context.Cause(ctx), time.Since(from)}
			return nil, ctx.Err()
		})
		if err == nil {
			return nil, errors.New("the step was not stopped")
		}
		// Code that continues anyway cannot start another step.
		_, err = workflow.Do(ctx, r, "next", func(context.Context) (any, error) { later.Add(1); return 1, nil })
		return nil, err
	}))
	run := b.create(t, store.NewTask{Workflow: "calls"})
	select {
	case e := <-ended:
		if !errors.Is(e.cause, protocol.ErrRenewalUnconfirmed) || e.after > cfg.LeaseTTL {
			t.Errorf("the step was stopped after %s by %v, want within the lease and unconfirmed", e.after, e.cause)
		}
	case <-time.After(limit):
		t.Fatal("the step was not stopped")
	}
	eventually(t, "the session to end", func() bool { return b.log.count("execution abandoned", run.String()) == 1 },
		func() any { return b.log.all() })
	if later.Load() != 0 || b.kinds(t, run) != "start" {
		t.Errorf("%d steps started afterwards, journal %q", later.Load(), b.kinds(t, run))
	}
	// A worker that can reach the database takes the run over and completes it.
	b.start(t, fast(), b.open(t, "worker", 4), workflow.Define("calls", func(context.Context, *workflow.Run, json.RawMessage) (any, error) { return "second", nil }))
	if r := b.awaitStatus(t, run, protocol.RunSucceeded); r.Epoch != 2 || string(r.Result) != `"second"` {
		t.Errorf("run is %+v", r)
	}
}

// unconfirmedStore fails every renewal, and blocks confirmations until unblock is closed.
type unconfirmedStore struct {
	*store.Store
	confirming chan struct{}
	unblock    chan struct{}
}

func (d *unconfirmedStore) RenewLeases(context.Context, []protocol.Lease, time.Duration) ([]store.RenewOutcome, error) {
	return nil, errors.New("connection reset")
}

func (d *unconfirmedStore) ConfirmLease(ctx context.Context, lease protocol.Lease, ttl time.Duration) error {
	select {
	case d.confirming <- struct{}{}:
	default:
	}
	select {
	case <-d.unblock:
		return d.Store.ConfirmLease(ctx, lease, ttl)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestStepWaitsUntilRenewalIsConfirmed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	st := &unconfirmedStore{Store: b.open(t, "worker", 4), confirming: make(chan struct{}, 1), unblock: make(chan struct{})}
	const waiting, confirmed, early = 0, 1, 2
	var state atomic.Int32
	b.start(t, fast(), st, workflow.Define("calls", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
		<-st.confirming // the renewal has failed, and its confirmation has started
		// A step that did not wait for the confirmation would start within this time.
		time.AfterFunc(200*time.Millisecond, func() { state.CompareAndSwap(waiting, confirmed); close(st.unblock) })
		return workflow.Do(ctx, r, "a", func(context.Context) (any, error) {
			state.CompareAndSwap(waiting, early)
			return 1, nil
		})
	}))
	run := b.create(t, store.NewTask{Workflow: "calls"})
	if r := b.awaitStatus(t, run, protocol.RunSucceeded); r.Epoch != 1 {
		t.Errorf("epoch is %d, want 1", r.Epoch)
	}
	if state.Load() != confirmed {
		t.Error("the step started while the lease was unconfirmed")
	}
}

func TestFrequentWritesReplaceRenewals(t *testing.T) {
	t.Parallel()
	b := setup(t)
	st := &faulty{Store: b.open(t, "worker", 4)}
	cfg := fast()
	cfg.HeartbeatInterval = 2 * time.Second
	b.start(t, cfg, st, workflow.Define("calls", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
		from := time.Now()
		for i := 0; time.Since(from) < 2*cfg.HeartbeatInterval; i++ {
			if err := r.Checkpoint(ctx, i); err != nil {
				return nil, err
			}
		}
		return st.renewed.Load(), nil
	}))
	r := b.awaitStatus(t, b.create(t, store.NewTask{Workflow: "calls"}), protocol.RunSucceeded)
	if string(r.Result) != "0" {
		t.Errorf("%s renewals beside accepted writes, want none", r.Result)
	}
}

var _ worker.Store = (*blackhole)(nil)
