package store_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) runIs(run protocol.RunID) string {
	b.t.Helper()
	return b.text(`SELECT status || ' ' || revision FROM leasehold.agent_runs WHERE run_id = $1`, run.String())
}

// queued reports whether a worker may take the run now.
func (b *bundle) queued(run protocol.RunID) bool {
	b.t.Helper()
	return b.text(`SELECT count(*)::text FROM leasehold.run_queue WHERE run_id = $1 AND ready`, run.String()) == "1"
}

func TestFinishedRunRejectsFurtherWrites(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.must(store.WriteComplete, nil)
	for _, kind := range []store.WriteKind{store.WriteStep, store.WriteFail, store.WriteComplete} {
		if r := h.write(kind, nil); !errors.Is(r.Err, protocol.ErrTerminal) {
			t.Errorf("%s: %v", kind, r.Err)
		}
	}
	if err := b.operator.CancelRun(b.ctx, h.lease.RunID, store.Actor{Name: "ann"}); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("cancel: %v", err)
	}
	if s := b.runIs(h.lease.RunID); s != "succeeded 2" {
		t.Errorf("run is %s", s)
	}
}

func TestOverdueRunFailsAndCancelsItsPreparedOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("pay", "pay", keyed)
	h.release()
	b.plant(spot{}, `UPDATE leasehold.agent_runs SET deadline = clock_timestamp()`)
	a, err := b.worker.AcquireLease(b.ctx, h.lease.RunID, protocol.NewOwner(), ttl, "w")
	if err != nil || !a.Exhausted || a.Status != protocol.RunFailed {
		t.Fatalf("acquire: %+v, %v", a, err)
	}
	if s := b.text(`SELECT failure ->> 'reason' FROM leasehold.agent_runs`); s != "deadline_exceeded" || b.status(op.ID) != "cancelled" {
		t.Errorf("reason %s, operation is %s", s, b.status(op.ID))
	}
}

// The park has found the operation open and is about to write its wait row. A result written now
// would miss that row and lose the wake-up.
func TestOperationCannotFinishWhileAParkIsInProgress(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("pay", "pay", keyed)
	r := result(b.claim("pay", 1, ttl)[0], protocol.OperationSucceeded)
	release := b.hold(`LOCK TABLE leasehold.run_journal IN SHARE MODE`)
	park := make(chan store.WriteResult, 1)
	go func() {
		park <- h.write(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{op.ID} })
	}()
	b.until("the park's wait", func() bool { return b.waits("commit_runs") })
	if out, err := b.dispatcher.CompleteOperations(b.ctx, []store.OperationResult{r}); !errors.Is(err, protocol.ErrBusy) {
		t.Errorf("a result during the park: %+v, %v", out, err)
	}
	release()
	if p := <-park; p.Err != nil || p.Ready {
		t.Fatalf("park: %+v", p)
	}
	if o := b.complete(r); o.Err != nil {
		t.Fatalf("the result after the park: %v", o.Err)
	}
	if !b.queued(h.lease.RunID) {
		t.Error("the parked run was not woken")
	}
}

func TestResolveAndDecideBothWakeAWaitingRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	queried, decided := b.unknown(h, "pay", keyed, "unknown"), b.unknown(h, "ship", keyed, "unknown")
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{queried, decided} })
	d := b.take("pay")
	b.resolve(d, d.Claim, protocol.OperationSucceeded, "query", "succeeded")
	if b.queued(h.lease.RunID) {
		t.Fatal("the run was woken by the first of two operations")
	}
	b.decideAs(decided, 2, protocol.OperationSucceeded)
	if !b.queued(h.lease.RunID) {
		t.Error("the run was not woken")
	}
}

func TestCancelIncludesOperationsOfAConcurrentPlan(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.operation("pay", "pay", keyed, `{"amount":1}`)
	// The plan has locked the run's row but has not inserted its operation yet.
	release := b.hold(`LOCK TABLE leasehold.run_journal IN SHARE MODE`)
	plan, cancel := make(chan store.WriteResult, 1), make(chan error, 1)
	go func() {
		plan <- h.write(store.WritePlan, func(w *store.Write) { w.StepID = op.StepID; w.Operations = []store.NewOperation{op} })
	}()
	b.until("the plan's wait", func() bool { return b.waits("commit_steps") })
	go func() { cancel <- b.operator.CancelRun(b.ctx, h.lease.RunID, store.Actor{Name: "ann"}) }()
	b.until("the cancel's wait", func() bool { return b.waits("cancel_run") })
	release()
	if r := <-plan; r.Err != nil {
		t.Fatalf("plan: %v", r.Err)
	}
	if err := <-cancel; err != nil {
		t.Fatalf("cancel: %v", err)
	}
	if s := b.status(op.ID); s != "cancelled" {
		t.Errorf("the operation of the cancelled run is %s", s)
	}
}

func TestFunctionsForceSynchronousCommitAndRequireReadCommitted(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	const renew = `SELECT outcome FROM leasehold.renew_leases(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint], 30000, 0)`
	args := []any{h.lease.RunID.String(), h.lease.Owner.String(), h.lease.Epoch}

	conn := b.db.Conn(t, "worker")
	for name, c := range map[string]struct {
		conn *pgx.Conn
		sql  string
		args []any
	}{
		"a renewal":            {conn, renew, args},
		"evidence":             {b.db.Conn(t, "dispatcher"), `SELECT leasehold.record_evidence('{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}')::text`, nil},
		"an operator's action": {b.db.Conn(t, "operator"), `SELECT leasehold.set_gate('open', 'ann', '')::text`, nil},
	} {
		for _, weak := range []string{"off", "local"} {
			if _, err := c.conn.Exec(b.ctx, `SET synchronous_commit = `+weak); err != nil {
				t.Fatal(err)
			}
			tx, err := c.conn.Begin(b.ctx)
			if err != nil {
				t.Fatal(err)
			}
			var outcome, setting string
			if err := tx.QueryRow(b.ctx, c.sql, c.args...).Scan(&outcome); err != nil || (c.args != nil && outcome != "ok") {
				t.Fatalf("%s: %s, %v", name, outcome, err)
			}
			if err := tx.QueryRow(b.ctx, `SHOW synchronous_commit`).Scan(&setting); err != nil || setting != "on" {
				t.Errorf("%s with synchronous_commit %s commits with %s, %v", name, weak, setting, err)
			}
			if err := tx.Rollback(b.ctx); err != nil {
				t.Fatal(err)
			}
		}
	}

	if _, err := conn.Exec(b.ctx, `SET default_transaction_isolation = 'repeatable read'`); err != nil {
		t.Fatal(err)
	}
	var outcome string
	var pg *pgconn.PgError
	if err := conn.QueryRow(b.ctx, renew, args...).Scan(&outcome); !errors.As(err, &pg) || pg.Code != "LH002" {
		t.Errorf("a renewal under repeatable read: %q, %v", outcome, err)
	}
}

// A terminated session may have committed its last statement. The write carries a call id, so the
// store can safely repeat it.
func TestWriteIsRetriedAfterItsConnectionIsTerminated(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	release := b.hold(lockLease, h.lease.RunID.String())
	done := make(chan store.WriteResult, 1)
	go func() { done <- h.write(store.WriteComplete, nil) }()
	b.until("the write's wait", func() bool { return b.waits("commit_") })
	b.text(`SELECT bool_and(pg_terminate_backend(pid))::text FROM pg_stat_activity
	    WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%commit_runs%'`)
	b.until("the write's next wait", func() bool { return len(done) > 0 || b.waits("commit_") })
	release()
	if r := <-done; r.Err != nil {
		t.Fatalf("write: %v", r.Err)
	}
	if s := b.runIs(h.lease.RunID); s != "succeeded 2" {
		t.Errorf("run is %s", s)
	}
}

// errorTracer records the errors of a store's queries, including those that the store retries.
type errorTracer struct {
	mu   sync.Mutex // guards seen
	seen []error
}

func (r *errorTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (r *errorTracer) TraceQueryEnd(_ context.Context, _ *pgx.Conn, data pgx.TraceQueryEndData) {
	if data.Err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.seen = append(r.seen, data.Err)
	}
}

// A run waits for an operation with a timeout, and both fire together. The acquisition locks the
// queue row and the wait row, and so does the result. Opposite lock orders would deadlock.
func TestConcurrentTimeoutAndResultDoNotDeadlock(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	var r errorTracer
	traced := func(c *store.Config) { c.Tracer = &r }
	b.worker, b.dispatcher = b.open("worker", traced), b.open("dispatcher", traced)
	h := b.running()
	op := h.plan("charge", "pay", keyed)
	claim := b.claim("pay", 1, time.Minute)[0]
	h.must(store.WritePark, func(w *store.Write) {
		w.Wait = store.Wait{Operations: []protocol.OperationID{op.ID}, Timeout: time.Millisecond}
	})
	// Pause the update of the wait row until another session blocks on it, or for half a second.
	b.asSuperuser(`CREATE FUNCTION public.slowly() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		  FOR i IN 1 .. 50 LOOP
		    EXIT WHEN EXISTS (SELECT FROM pg_locks l WHERE NOT l.granted AND pg_backend_pid() = ANY (pg_blocking_pids(l.pid)));
		    PERFORM pg_sleep(0.01);
		  END LOOP;
		  RETURN NEW;
		END $$`)
	b.asSuperuser(`CREATE TRIGGER slowly BEFORE UPDATE ON leasehold.run_waits FOR EACH ROW EXECUTE FUNCTION public.slowly()`)
	answered := make(chan store.OperationOutcome, 1)
	go func() { answered <- b.complete(result(claim, protocol.OperationSucceeded)) }()
	b.until("the result's write", func() bool {
		return b.text(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'`) != "0"
	})
	got := b.taken("default")
	if o := <-answered; o.Err != nil {
		t.Error(o.Err)
	}
	got = append(got, b.taken("default")...)
	if len(got) != 1 || got[0].Lease.RunID != h.lease.RunID {
		t.Errorf("the run was taken %d times", len(got))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.seen) > 0 {
		t.Errorf("query errors: %v", r.seen)
	}
}
