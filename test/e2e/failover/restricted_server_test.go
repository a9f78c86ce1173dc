//go:build release

package failover_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// restrict revokes the WAL functions and the watchdog's roles, and reinstalls Leasehold without them.
func (s *site) restrict() {
	s.t.Helper()
	db := s.primary()
	functions := db.SQL(`SELECT string_agg(oid::regprocedure::text, ', ') FROM pg_proc
		WHERE pronamespace = 'pg_catalog'::regnamespace AND proname ~ '^pg_(.*wal|control_|logical_emit|terminate_)'`)
	db.SQL(`REVOKE EXECUTE ON FUNCTION `+functions+` FROM PUBLIC`, `REVOKE pg_signal_backend, pg_read_all_stats FROM leasehold_owner`)
	_, err := migrations.Up(s.t.Context(), db.DSN("superuser"),
		migrations.Options{Repair: true, Without: migrations.Without{WAL: true, Watchdog: true}})
	if err != nil {
		s.t.Fatal(err)
	}
	s.acknowledge(db)
}

// The standby has the last heartbeat but not the commits after it. Without a timeline, it must
// not pass for a restarted primary.
func TestWithoutWALFunctionsAPromotionStillFencesTheLostHistory(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.restrict()
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	w := lab.NewWorld(t, primary, &programs)
	run := w.Submit(store.NewTask{Workflow: "unserved"})
	old := w.AcquireRun(w.Open("worker", nil), run, waitLimit)
	once := tools.Capabilities{Class: tools.ClassNone}
	stop := s.startKeeper(primary, nil)
	s.awaitBeats(2)
	stop()
	beat := `SELECT beat FROM leasehold.contract_beat`
	s.until("the standby has the last heartbeat", func() bool { return standby.SQL(beat) == primary.SQL(beat) })
	standby.StopReplication()
	sent := old.Plan("mail", once, "lost")
	standby.Promote()

	after := lab.NewWorld(t, standby, &programs)
	if answer, err := s.open(standby, "reconciler").ReopenAfterRestart(t.Context(), witnessBeat(t, s)); answer != store.ReopenPromoted || err != nil {
		t.Fatalf("the promoted server is %q, %v", answer, err)
	}
	stale := after.WithLease(after.Open("worker", nil), old.Lease, old.Revision, waitLimit)
	if r := stale.Write(store.WriteCheckpoint, nil); !errors.Is(r.Err, protocol.ErrGateClosed) {
		t.Errorf("a write before the acknowledgement: %v", r.Err)
	}
	if st, code := s.status(after, standby); code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossPossible {
		t.Errorf("status %d: %+v", code, st.Loss)
	}
	s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "drill").Must(t)
	if r := stale.Write(store.WriteCheckpoint, nil); !errors.Is(r.Err, protocol.ErrLeaseLost) {
		t.Errorf("a write under the old lease: %v", r.Err)
	}
	if again := after.AcquireRun(after.Open("worker", nil), run, waitLimit).Plan("mail", once, "lost"); again[0] != sent[0] {
		t.Errorf("the lost step has operation %s, and had %s", again[0], sent[0])
	}
	if got := after.Claim(after.Open("dispatcher", nil), "mail", 1, waitLimit); len(got) != 0 {
		t.Errorf("an operation that may have been sent was claimed: %v", got)
	}
}

func TestWithoutWALFunctionsTheBarrierWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.restrict()
	standby := s.on(s.db.Standby(t))
	s.primary().RequireStandby()
	thaw := s.freezeReceiver(standby)
	pool := s.db.Pool(t, "worker")
	var work sync.WaitGroup
	defer work.Wait()
	defer thaw()
	work.Go(func() {
		ctx, stop := context.WithTimeout(t.Context(), 2*waitLimit)
		defer stop()
		if _, err := pool.Exec(ctx, `SELECT leasehold.commit_barrier()`); err != nil {
			t.Error(err)
		}
	})
	s.until("the barrier waits", func() bool {
		return s.primary().SQL(`SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'test_worker'`) == "1"
	})
}
