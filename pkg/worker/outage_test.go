package worker_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// busyConfirmations confirms no lease in time, as when thousands wait for its connection. Batches fail while down is set.
type busyConfirmations struct {
	*store.Store

	down    atomic.Bool
	renewed atomic.Int64
}

func (*busyConfirmations) ConfirmLease(ctx context.Context, _ protocol.Lease, _ time.Duration) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *busyConfirmations) RenewLeases(ctx context.Context, leases []protocol.Lease, ttl time.Duration) ([]store.RenewOutcome, error) {
	if s.down.Load() {
		return nil, errors.New("the database is down")
	}
	defer s.renewed.Add(int64(len(leases)))
	return s.Store.RenewLeases(ctx, leases, ttl)
}

func TestManyLeasesAreRenewedInBatchesAfterAnOutage(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const runs = 200
	for range runs {
		b.create(t, store.NewTask{Workflow: "w"})
	}
	cfg := fast()
	cfg.Slots, cfg.LeaseTTL, cfg.DrainTimeout = runs, 10*time.Minute, time.Millisecond
	st := &busyConfirmations{Store: b.open(t, "worker", 4)}
	st.down.Store(true)
	b.start(t, cfg, st, code(func(ctx context.Context, _ *workflow.Run) error {
		<-ctx.Done()
		return ctx.Err()
	}).workflow())
	renewed := func() any { return st.renewed.Load() }
	eventually(t, "all renewals to fail", func() bool { return b.log.count("lease renewal is unconfirmed") >= runs }, renewed)
	st.down.Store(false)
	eventually(t, "their renewal", func() bool { return st.renewed.Load() >= runs }, renewed)
}

// unreachable makes its first commits through a store that cannot connect.
type unreachable struct {
	*store.Store

	cutOff *store.Store
	tries  atomic.Int64
}

func (s *unreachable) Commit(ctx context.Context, w store.Write) store.WriteResult {
	if s.tries.Add(1) <= 5 {
		return s.cutOff.Commit(ctx, w)
	}
	return s.Store.Commit(ctx, w)
}

func TestStepIsNotRepeatedBecauseItsCommitCannotConnect(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var refuse atomic.Bool
	cutOff, err := store.Open(t.Context(), store.Config{DSN: b.db.DSN("worker"), BeforeConnect: func(_ context.Context, c *pgx.ConnConfig) error {
		if refuse.Load() {
			c.User = "nobody"
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cutOff.Close)
	refuse.Store(true)
	cutOff.Pool().Reset()
	var executions atomic.Int64
	b.start(t, fast(), &unreachable{Store: b.open(t, "worker", 2), cutOff: cutOff}, code(func(ctx context.Context, r *workflow.Run) error {
		_, err := workflow.Do(ctx, r, "s", func(context.Context) (int64, error) { return executions.Add(1), nil })
		return err
	}).workflow())
	if r := b.awaitStatus(t, b.create(t, store.NewTask{Workflow: "w"}), protocol.RunSucceeded); r.Epoch != 1 || executions.Load() != 1 {
		t.Errorf("the step ran %d times, in %d epochs", executions.Load(), r.Epoch)
	}
}
