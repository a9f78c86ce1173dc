package store_test

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// hold takes locks in a superuser transaction until release is called or the test ends. Without the
// cleanup, a failing test would hang while closing its pool.
func (b *bundle) hold(sql string, args ...any) (release func()) {
	b.t.Helper()
	tx, err := b.probe.Begin(b.ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	// Ignore the error that Rollback returns after a commit.
	b.t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	if _, err := tx.Exec(b.ctx, sql, args...); err != nil {
		b.t.Fatal(err)
	}
	return func() {
		if err := tx.Commit(b.ctx); err != nil && !errors.Is(err, pgx.ErrTxClosed) {
			b.t.Error(err)
		}
	}
}

// waits reports whether a session with this query text waits for a lock.
func (b *bundle) waits(like string) bool {
	return b.text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database()
	  AND wait_event_type = 'Lock' AND query LIKE $1`, "%"+like+"%") != "0"
}

func (b *bundle) expired(run protocol.RunID) bool {
	return b.text(`SELECT (expires_at <= clock_timestamp())::text FROM leasehold.worker_leases WHERE run_id = $1`, run.String()) == "true"
}

const lockLease = `SELECT FROM leasehold.worker_leases WHERE run_id = $1 FOR UPDATE`

// waitPastExpiry makes a call wait for the lock of a live lease until that lease has expired, and returns its error.
// On a busy machine the lease can expire before the wait begins, which proves nothing, so it then starts over.
func (b *bundle) waitPastExpiry(statement string, call func(*held) error) error {
	b.t.Helper()
	for range 20 {
		h := b.acquire(b.task(nil), 500*time.Millisecond)
		release := b.hold(lockLease, h.lease.RunID.String())
		done := make(chan error, 1)
		go func() { done <- call(h) }()
		b.until("the call's wait", func() bool { return b.waits(statement) })
		wasLive := !b.expired(h.lease.RunID)
		b.until("the lease's expiry", func() bool { return b.expired(h.lease.RunID) })
		release()
		if err := <-done; wasLive {
			return err
		}
	}
	b.t.Fatal("the lease always expired before the call began to wait")
	return nil
}

func TestARenewalThatWaitedPastExpiryDoesNotReviveTheLease(t *testing.T) {
	t.Parallel()
	b := setup(t)
	err := b.waitPastExpiry("renew_leases", func(h *held) error { return b.worker.ConfirmLease(b.ctx, h.lease, ttl) })
	if !errors.Is(err, protocol.ErrLeaseLost) {
		t.Fatalf("renewal after the wait: %v", err)
	}
}

func TestAWriteThatWaitedPastExpiryIsRefused(t *testing.T) {
	t.Parallel()
	b := setup(t)
	err := b.waitPastExpiry("commit_", func(h *held) error { return h.write(store.WriteComplete, nil).Err })
	if !errors.Is(err, protocol.ErrLeaseLost) {
		t.Fatalf("write after the wait: %v", err)
	}
}

func TestTakeoverGetsItsFullTTLAfterALockWait(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.lapsed(b.task(nil))
	release := b.hold(lockLease, h.lease.RunID.String())
	type answer struct {
		a   store.Acquired
		err error
	}
	done := make(chan answer, 1)
	go func() {
		a, err := b.worker.AcquireLease(b.ctx, h.lease.RunID, protocol.NewOwner(), 20*time.Second, "b")
		done <- answer{a, err}
	}()
	b.until("the takeover's wait", func() bool { return b.waits("acquire_lease") })
	release()
	got := <-done
	if got.err != nil || got.a.LockWait == 0 {
		t.Fatalf("takeover: %+v", got)
	}
	left := b.text(`SELECT (expires_at - updated_at)::text FROM leasehold.worker_leases`)
	if left != "00:00:20" {
		t.Fatalf("the new lease was born with %s", left)
	}
}

func TestTakeoverWaitsForTheOwnersWriteAndFindsTheLeaseHeld(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.acquire(b.task(nil), 1500*time.Millisecond)
	// A third session locks the run row. The owner's write locks the lease row and waits for the
	// run row, and the takeover queues behind it.
	release := b.hold(`SELECT FROM leasehold.agent_runs WHERE run_id = $1 FOR UPDATE`, h.lease.RunID.String())
	write := make(chan store.WriteResult, 1)
	go func() {
		write <- b.worker.Commit(b.ctx, store.Write{
			Lease: h.lease, Expected: h.revision, Call: protocol.NewCallID(), Kind: store.WriteStep, StepID: "s",
			Payload: json.RawMessage(`1`), TTL: ttl,
		})
	}()
	b.until("the write's wait", func() bool { return b.waits("commit_") })
	take := make(chan error, 1)
	go func() {
		_, err := b.worker.AcquireLease(b.ctx, h.lease.RunID, protocol.NewOwner(), ttl, "b")
		take <- err
	}()
	b.until("the takeover's wait", func() bool { return b.waits("acquire_lease") })
	release()
	if r := <-write; r.Err != nil {
		t.Fatalf("owner's write: %v", r.Err)
	}
	// The write renewed the lease, so the takeover finds it held.
	if err := <-take; !errors.Is(err, protocol.ErrLeaseHeld) {
		t.Fatalf("takeover: %v", err)
	}
}

func TestLockedRunDoesNotDelayOtherRunsInABatch(t *testing.T) {
	t.Parallel()
	b := setup(t)
	slow, fast := b.running(), b.running()
	release := b.hold(lockLease, slow.lease.RunID.String())
	done := make(chan store.WriteResult, 1)
	go func() { done <- slow.write(store.WriteCheckpoint, nil) }()
	b.until("the slow write's wait", func() bool { return b.waits("commit_") })
	for range 20 {
		fast.must(store.WriteCheckpoint, func(w *store.Write) { w.Payload = json.RawMessage(`{}`) })
	}
	out, err := b.worker.RenewLeases(b.ctx, []protocol.Lease{slow.lease, fast.lease}, ttl)
	if err != nil || !errors.Is(out[0].Err, protocol.ErrBusy) || out[1].Err != nil {
		t.Errorf("renewals: %+v, %v", out, err)
	}
	release()
	if r := <-done; r.Err != nil {
		t.Errorf("slow write: %v", r.Err)
	}
}

// A batch renews leases with more than a second left without locking them first, so it reads the
// clock before it writes.
func TestSlowBatchRenewalDoesNotReviveAnExpiredLease(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.acquire(b.task(nil), 3*time.Second)
	// Stall the write until the lease has expired.
	b.asSuperuser(`CREATE FUNCTION public.late() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		  PERFORM pg_sleep(extract(epoch FROM OLD.expires_at - clock_timestamp()) + 0.01);
		  RETURN NEW;
		END $$`)
	b.asSuperuser(`CREATE TRIGGER late BEFORE UPDATE ON leasehold.worker_leases FOR EACH ROW EXECUTE FUNCTION public.late()`)
	out, err := b.worker.RenewLeases(b.ctx, []protocol.Lease{h.lease}, ttl)
	if err != nil || !errors.Is(out[0].Err, protocol.ErrLeaseLost) {
		t.Errorf("renewal after the lease's end: %+v, %v", out, err)
	}
	if !b.expired(h.lease.RunID) {
		t.Error("the lease is alive again")
	}
}

// Confirmations that wait for locked lease rows must not use up the renewal connections, or healthy
// leases would expire behind them.
func TestBlockedConfirmationsDoNotStarveRenewals(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const long = 10 * time.Minute // the lock timeout is a tenth of this
	healthy := b.running()
	ctx, stop := context.WithCancel(b.ctx)
	var confirming sync.WaitGroup
	defer func() { stop(); confirming.Wait() }()
	for range 4 {
		unconfirmed := b.acquire(b.task(nil), long)
		b.hold(lockLease, unconfirmed.lease.RunID.String())
		confirming.Go(func() { _ = b.worker.ConfirmLease(ctx, unconfirmed.lease, long) })
	}
	b.until("a confirmation's wait", func() bool { return b.waits("renew_leases") })
	for range 3 {
		call, cancel := context.WithTimeout(b.ctx, 20*time.Second)
		out, err := b.worker.RenewLeases(call, []protocol.Lease{healthy.lease}, ttl)
		cancel()
		if err != nil || out[0].Err != nil {
			t.Fatalf("renewal of a healthy lease: %+v, %v", out, err)
		}
	}
}

func TestInvalidWriteDoesNotFailItsBatch(t *testing.T) {
	t.Parallel()
	b := setup(t)
	// Block the current flush, so that the next writes share a batch.
	gate := b.running()
	release := b.hold(`LOCK TABLE leasehold.run_journal IN EXCLUSIVE MODE`)
	first := make(chan store.WriteResult, 1)
	go func() { first <- gate.write(store.WriteStep, nil) }()
	b.until("the flusher's wait", func() bool { return b.waits("commit_") })

	type item struct {
		h    *held
		kind store.WriteKind
		body string
		want error
	}
	items := []item{
		{b.runningWithoutJournal(), store.WriteStep, `1`, nil},
		{b.runningWithoutJournal(), store.WriteStep, `"\u0000"`, protocol.ErrInvalid}, // jsonb cannot store it
		{b.runningWithoutJournal(), store.WriteStep, `2`, nil},
	}
	results := make(chan func(), len(items))
	for _, it := range items {
		go func() {
			r := it.h.write(it.kind, func(w *store.Write) { w.StepID = "s"; w.Payload = json.RawMessage(it.body) })
			results <- func() {
				if !errors.Is(r.Err, it.want) {
					t.Errorf("%s: %v", it.body, r.Err)
				}
			}
		}()
	}
	release()
	if r := <-first; r.Err != nil {
		t.Error(r.Err)
	}
	for range items {
		(<-results)()
	}
}

// runningWithoutJournal creates a running run with direct updates, so that it works while
// run_journal is locked.
func (b *bundle) runningWithoutJournal() *held {
	b.t.Helper()
	run := b.task(nil)
	a := protocol.Lease{RunID: run, Owner: protocol.NewOwner(), Epoch: 1}
	b.asSuperuser(`UPDATE leasehold.worker_leases
	    SET owner = $2, epoch = 1, expires_at = clock_timestamp() + interval '1 minute' WHERE run_id = $1`, run.String(), a.Owner.String())
	b.asSuperuser(`UPDATE leasehold.agent_runs SET status = 'running', revision = 1 WHERE run_id = $1`, run.String())
	return &held{b: b, lease: a, revision: 1}
}
