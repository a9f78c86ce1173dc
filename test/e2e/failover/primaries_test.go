//go:build release

package failover_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
)

// acknowledge starts the next incarnation of the ledger on a server.
func (s *site) acknowledge(db lab.Database) {
	s.t.Helper()
	st := s.open(db, "operator")
	c, err := st.Contract(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	next, water, err := contract.Reserve(s.witness, c.Incarnation)
	if err != nil {
		s.t.Fatal(err)
	}
	_, err = st.AcknowledgeFailover(s.t.Context(), store.Acknowledgement{
		Seen: c.Incarnation, Next: next, Water: water, Lost: contract.Missing(c, water).Verdict != contract.LossNone,
		By: store.Actor{Name: "test", Reason: "the primary was thought to be gone"},
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// The old primary was not fenced, and still accepts writes. A client that has read the witness or
// seen the new primary refuses to use it. A reconciler that reaches it closes its gate for all
// clients. A third server, promoted from the same base, has the same timeline as the second.
func TestOnlyOneOfSeveralPrimariesAcceptsWrites(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	old, successor, third := s.primary(), s.on(s.db.Standby(t)), s.on(s.db.Standby(t))
	stop := s.startKeeper(old, nil)
	s.awaitBeats(2)
	stop()
	// Both standbys have those heartbeats. The old primary keeps running.
	successor.Promote()
	s.acknowledge(successor)

	// This client is connected to the old primary, and learns of the new one from the witness.
	informed := s.open(old, "operator")
	if _, err := s.task(informed, "before"); err != nil {
		t.Fatalf("the old primary takes no writes, so the test proves nothing: %v", err)
	}
	informed.RefuseBelow(witnessBeat(t, s).Incarnation)
	if _, err := s.task(informed, "after"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write to an old primary: %v", err)
	}
	// This client is routed from the old primary to the new one and back, as by a DNS change.
	net := lab.NewProxy(t, old.DSN("superuser"))
	rerouted := s.open(net.Wrap(old), "operator")
	net.Redirect(successor.DSN("superuser"))
	net.Reset(nil)
	s.until("it has reached the new primary", func() bool {
		c, err := rerouted.Contract(t.Context())
		return err == nil && c.Incarnation == 2
	})
	net.Redirect(old.DSN("superuser"))
	net.Reset(nil)
	if _, err := s.task(rerouted, "led"); err == nil {
		t.Error("it writes to the old primary again")
	}
	// This client knows of no failover. It is stopped once a reconciler on the old primary reads
	// the witness.
	unaware := s.open(old, "operator")
	s.startKeeper(old, nil)
	s.until("the old primary's gate is closed", func() bool {
		state, err := unaware.GateState(t.Context())
		return err == nil && state == "closed"
	})
	if _, err := s.task(unaware, "innocent"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write to an old primary: %v", err)
	}
	// The old primary no longer updates the witness.
	s.startKeeper(successor, nil)
	s.awaitBeats(2)
	if b := witnessBeat(t, s); b.Incarnation != 2 || b.Timeline != "00000002" {
		t.Errorf("the witness is at %+v", b)
	}

	third.Promote()
	w := lab.NewWorld(t, third, &programs)
	if _, err := s.task(w.Operator, "third"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write to a third primary: %v", err)
	}
	st, code := s.status(w, third)
	if code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossCertain || st.Database.Live.Timeline != "00000002" {
		t.Errorf("status %d: %+v %+v", code, st, st.Loss)
	}
	if _, err := s.task(s.open(successor, "operator"), "heir"); err != nil {
		t.Errorf("the new primary takes no writes: %v", err)
	}
}

// A restored base backup or file copy has the same system identifier and timeline as the original.
func TestOnlyWitnessDetectsRestoredBackup(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	original := s.primary()
	stop := s.startKeeper(original, nil)
	s.awaitBeats(2)
	backup := s.db.Backup(t)
	if _, err := s.task(s.open(original, "operator"), "after-the-backup"); err != nil {
		t.Fatal(err)
	}
	s.awaitBeats(2)
	stop()
	if err := original.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	copied := s.on(backup.Start(t))
	c, err := s.open(copied, "operator").Contract(t.Context())
	if err != nil || c.Live.Timeline != c.Known.Timeline || c.Live.System != c.Known.System {
		t.Fatalf("the copy differs in more than its age, so the test proves nothing: %+v %v", c, err)
	}
	answer, err := s.open(copied, "reconciler").ReopenAfterRestart(t.Context(), witnessBeat(t, s))
	if answer != store.ReopenBehind || err != nil {
		t.Errorf("the copy is %q, %v", answer, err)
	}
	stop = s.startKeeper(copied, nil)
	w := lab.NewWorld(t, copied, &programs)
	if st, code := s.status(w, copied); code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossCertain {
		t.Errorf("status %d: %+v", code, st.Loss)
	}
	if _, err := s.task(w.Operator, "on-the-copy"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write to a copy: %v", err)
	}
	// The keeper's finding stays in the database, and overrules a caller that has no heartbeat.
	s.until("the keeper has objected", func() bool { return copied.SQL(`SELECT missing_beat > 0 FROM leasehold.database_gate`) == "true" })
	stop()
	answer, err = s.open(copied, "reconciler").ReopenAfterRestart(t.Context(), store.Beat{})
	if answer != store.ReopenBehind || err != nil {
		t.Errorf("without a heartbeat the copy is %q, %v", answer, err)
	}
}

func TestRestartedServerReopensAutomatically(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	db := s.primary()
	s.startKeeper(db, nil)
	s.awaitBeats(2)
	operator := s.open(db, "operator")
	for name, stop := range map[string]func() error{
		"crash":   func() error { return db.Cluster.Crash(t.Context()) },
		"restart": func() error { return nil },
	} {
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		if err := db.Cluster.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.until("the ledger is written after a "+name, func() bool {
			_, err := s.task(operator, "after-"+name)
			return err == nil
		})
	}
	if c, err := operator.Contract(t.Context()); err != nil || c.Incarnation != 1 {
		t.Errorf("%+v %v", c, err)
	}
	// A gate that an operator has closed stays closed.
	if err := operator.SetGate(t.Context(), "closed", store.Actor{Name: "ann", Reason: "maintenance"}); err != nil {
		t.Fatal(err)
	}
	s.awaitBeats(1)
	if err := db.Cluster.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.until("the restart is recognised", func() bool {
		c, err := operator.Contract(t.Context())
		return err == nil && c.Difference == ""
	})
	if _, err := s.task(operator, "in-maintenance"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write while an operator has closed the gate: %v", err)
	}
}
