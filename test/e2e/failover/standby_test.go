//go:build release

package failover_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// claimable creates a run with n prepared operations, and returns a function that claims one.
func (s *site) claimable(w *lab.World, n int) func() ([]store.ClaimedOperation, error) {
	s.t.Helper()
	h := w.AcquireRun(w.Open("worker", nil), w.Submit(store.NewTask{Workflow: "unserved"}), 10*time.Minute)
	for i := range n {
		h.Plan("t", lab.Keyed(), "s"+string(rune('a'+i)))
	}
	dispatcher := w.Open("dispatcher", nil)
	return func() ([]store.ClaimedOperation, error) {
		// Without a standby, the commit would block.
		ctx, stop := context.WithTimeout(s.t.Context(), 3*time.Second)
		defer stop()
		return dispatcher.ClaimOperations(ctx, store.ClaimRequest{
			Owner: protocol.NewOwner(), Slots: map[string]int{"t": 1}, TTL: time.Minute,
		})
	}
}

// While the standby is down, no operation is sent on a commit that only the primary has. A commit
// whose wait is cancelled has an unknown outcome. Clearing synchronous_standby_names does not count
// as synchronous replication.
func TestSynchronousLedgerSendsNothingWithoutStandby(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	s.primary().RequireStandby()
	s.startKeeper(primary, func(c *contract.Config) { c.Durability = store.DurabilitySynchronous })
	s.awaitBeats(3)
	w := lab.NewWorld(t, primary, &programs)
	claim := s.claimable(w, 20)
	s.until("an operation is claimed", func() bool { got, err := claim(); return len(got) == 1 && err == nil })

	if err := standby.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	gone := primary.SQL(`SELECT clock_timestamp()::text`)
	refused := func(what string) {
		t.Helper()
		s.until("a claim is refused: "+what, func() bool { _, err := claim(); return errors.Is(err, protocol.ErrGateClosed) })
	}
	refused("no standby streams")
	if n := primary.SQL(`SELECT count(*) FROM leasehold.operation_journal
		WHERE kind = 'claim' AND created_at > '` + gone + `'::timestamptz + interval '2 s'`); n != "0" {
		t.Errorf("%s operations were claimed when no standby had been there for 2 s", n)
	}
	// An administrator cancels a write's wait for the standby. PostgreSQL then reports success.
	var work sync.WaitGroup
	outcome := make(chan error, 1)
	operator := s.open(primary, "operator")
	work.Go(func() {
		// The store retries and finds the task, but cannot confirm its replication within this
		// time.
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Second)
		defer stop()
		_, err := operator.CreateTasks(ctx, store.Actor{Name: "test"}, []store.NewTask{{TaskID: "ghost", Workflow: "w"}})
		outcome <- err
	})
	s.until("the write waits for the standby", func() bool {
		return primary.SQL(`SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity
			WHERE wait_event = 'SyncRep' AND application_name = 'test operator' AND query LIKE '%create_tasks%'`) != "0"
	})
	if err := <-outcome; !errors.Is(err, protocol.ErrOutcomeUnknown) {
		t.Errorf("a write that only this server has: %v", err)
	}
	work.Wait()
	if n := primary.SQL(`SELECT count(*) FROM leasehold.agent_tasks WHERE task_id = 'ghost'`); n != "1" {
		t.Errorf("the write is not there, so the test proves nothing: %s", n)
	}
	refused("the wait of others was cancelled")

	// With the setting cleared, commits succeed at once and without a warning.
	primary.SQL(`ALTER SYSTEM SET synchronous_standby_names = ''`, `SELECT pg_reload_conf()`)
	s.until("every write is refused", func() bool {
		_, err := s.task(operator, "alone")
		return errors.Is(err, protocol.ErrGateClosed)
	})
	refused("synchronous_standby_names is empty")
	// An operator lowers the required durability.
	if a := s.command(w, primary, "failover", "durability", "asynchronous", "--reason", "the standby is lost"); a.Code != 0 {
		t.Fatalf("%+v", a)
	}
	// A reconciler that is configured for synchronous durability raises it again.
	s.until("it is asked for again", func() bool {
		return primary.SQL(`SELECT durability FROM leasehold.database_gate`) == "synchronous"
	})
	// Restore the setting and the standby.
	primary.SQL(`ALTER SYSTEM SET synchronous_standby_names = '*'`, `SELECT pg_reload_conf()`)
	if err := standby.Cluster.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.until("an operation is claimed again", func() bool { got, err := claim(); return len(got) == 1 && err == nil })
}

// A hung standby keeps its connection. Only a heartbeat that it has confirmed shows that it has the
// acknowledged writes.
func TestHungStandbyStopsDispatch(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	s.primary().RequireStandby()
	s.startKeeper(primary, func(c *contract.Config) { c.Durability = store.DurabilitySynchronous })
	s.awaitBeats(3)
	w := lab.NewWorld(t, primary, &programs)
	claim := s.claimable(w, 20)
	s.until("an operation is claimed", func() bool { got, err := claim(); return len(got) == 1 && err == nil })
	thaw := s.freezeReceiver(standby)
	before := primary.SQL(`SELECT proven_at::text FROM leasehold.contract_beat`)
	s.until("a claim is refused", func() bool { _, err := claim(); return errors.Is(err, protocol.ErrGateClosed) })
	if n := primary.SQL(`SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'`); n != "1" {
		t.Errorf("the connection has ended, so the test proves nothing: %s", n)
	}
	if after := primary.SQL(`SELECT proven_at::text FROM leasehold.contract_beat`); after < before {
		t.Errorf("proven at %s and then at %s", before, after)
	}
	thaw()
	s.until("an operation is claimed again", func() bool { got, err := claim(); return len(got) == 1 && err == nil })
}

// A server becomes read-only under pooled connections, as an old primary does when it returns as a
// standby. The pool must drop those connections (gpustack/gpustack#6105, AMD-AGI/Primus-SaFE#717).
func TestPoolDropsReadOnlyConnections(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	db := s.primary()
	st := s.open(multiHost{db, db}, "operator")
	// Open more connections than one call would retry on.
	var idle []*pgxpool.Conn
	for range 8 {
		conn, err := st.Pool().Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		idle = append(idle, conn)
	}
	for _, conn := range idle {
		conn.Release()
	}
	var work sync.WaitGroup
	listening, stop := context.WithCancel(t.Context())
	defer stop()
	heard := make(chan error, 1)
	work.Go(func() { heard <- st.Listen(listening, store.ChannelRuns, func(store.Hint) {}) })
	s.until("it listens", func() bool {
		return db.SQL(`SELECT count(*) FROM pg_stat_activity WHERE query ~ '^LISTEN' AND query !~ 'echo'`) == "1"
	})
	connected := `SELECT coalesce(string_agg(pid::text, ',' ORDER BY pid), '') FROM pg_stat_activity WHERE application_name LIKE 'test operator%'`
	before := db.SQL(connected)
	// This makes existing sessions read-only too.
	db.SQL(`ALTER SYSTEM SET default_transaction_read_only = on`, `SELECT pg_reload_conf()`)
	s.until("a write is refused", func() bool { _, err := s.task(st, "refused"); return err != nil })
	s.until("every connection from before is gone", func() bool {
		return db.SQL(`SELECT count(*) FROM pg_stat_activity WHERE pid IN (`+before+`)`) == "0"
	})
	select {
	case err := <-heard:
		if err == nil {
			t.Error("the listener ended without an error")
		}
	case <-time.After(waitLimit):
		t.Error("the listener stays")
	}
	db.SQL(`ALTER SYSTEM RESET default_transaction_read_only`, `SELECT pg_reload_conf()`)
	s.until("writes go on", func() bool { _, err := s.task(st, "afterwards"); return err == nil })
	work.Wait()
}

// The database becomes read-only and all sessions are terminated, so the pools fill with read-only
// connections. Then it becomes writable, but only for new connections.
func TestProcessesRecoverFromReadOnlyDatabase(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	f := lab.NewTool(t)
	w.AddTool("pay", f, tools.ClassOperationQuery, nil)
	answer := make(chan struct{})
	f.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "s2" {
				a.Wait(answer)
			}
		}
	})
	processes := []*lab.Process{w.Start("worker"), w.Start("dispatcher"), w.Start("reconciler")}
	var runs []protocol.RunID
	for range 5 {
		runs = append(runs, w.Submit(store.NewTask{Input: lab.Chain("pay", 3)}))
	}
	for _, run := range runs {
		w.Until("the second call is in flight", func() bool { return f.Effects(lab.OpID(run, "s2")) == 1 })
	}
	// set changes a default for new sessions.
	set := func(change string) {
		t.Helper()
		tx, err := w.Probe.BeginTx(t.Context(), pgx.TxOptions{AccessMode: pgx.ReadWrite})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tx.Exec(t.Context(), `ALTER DATABASE `+w.Text(`SELECT current_database()`)+` `+change); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	set(`SET default_transaction_read_only = on`)
	w.Text(`SELECT count(pg_terminate_backend(pid))::text FROM pg_stat_activity
		WHERE datname = current_database() AND usename IN ('test_worker', 'test_dispatcher', 'test_reconciler')`)
	for _, p := range processes {
		w.Until(p.Name+" says that it cannot work", func() bool {
			code, body := p.Get("/readyz")
			return code == http.StatusServiceUnavailable && strings.Contains(body, "read_only")
		})
	}
	close(answer) // the dispatcher cannot store these results yet

	set(`RESET default_transaction_read_only`)
	again := w.Text(`SELECT clock_timestamp()::text`)
	w.Until("leases are renewed and operations claimed", func() bool {
		return w.Number(`SELECT count(*) FROM leasehold.worker_leases WHERE owner IS NOT NULL AND updated_at > $1::text::timestamptz`, again) > 0 &&
			w.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE kind = 'claim' AND created_at > $1::text::timestamptz`, again) > 0
	})
	if took := w.Number(`SELECT extract(epoch FROM clock_timestamp() - $1::text::timestamptz)::bigint`, again); took > 10 {
		t.Errorf("that took %d s", took)
	}
	for _, run := range runs {
		w.UntilRun(run, protocol.RunSucceeded)
		for _, step := range []string{"s1", "s2", "s3"} {
			if id := lab.OpID(run, step); f.Effects(id) != 1 {
				t.Errorf("%s has %d effects", id, f.Effects(id))
			}
		}
	}
	for _, p := range processes {
		p.Ready()
	}
}
