//go:build ci

package snapshot_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func (s *site) awaitGate(state string) {
	s.t.Helper()
	s.Until("the gate is "+state, func() bool {
		got, err := s.Operator.GateState(s.Ctx)
		return err == nil && got == state
	})
}

// The first reconciler's file dates from the snapshot, so it would take the snapshot for a restart.
func TestReconcilerThatIsAheadOverrulesAnother(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stale := s.Start("reconciler", lab.Named("stale"))
	s.awaitBeats(2)
	stop(stale)
	snapshot := s.db.Backup(t)
	ahead := s.Start("reconciler", lab.Named("ahead"), lab.Env("STATE_DIRECTORY="+t.TempDir()))
	s.awaitBeats(2)
	ahead.Freeze()

	s.restore(snapshot)
	stale = s.Start("reconciler", lab.Named("stale"))
	stale.AwaitLog("has not been verified yet")
	ahead.Thaw()
	stale.AwaitLog(`"answer":"behind"`)
	if n := s.Number(`SELECT count(*) FROM leasehold.audit_log WHERE action = 'reopen'`); n > 0 {
		t.Error("the gate was reopened")
	}
}

func TestRestartNeedsARecentHeartbeatOrAnOperator(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	fast := lab.Set("contract.interval", "100ms")
	staysClosed := func() *lab.Process {
		t.Helper()
		s.must(s.cluster.Restart(s.Ctx))
		reconciler := s.Start("reconciler", fast)
		reconciler.AwaitLog("empty_witness")
		return reconciler
	}
	reconciler := s.Start("reconciler", fast)
	s.awaitBeats(2)
	stop(reconciler)

	// Without a folder, the memory vouches.
	forgetful := s.Start("reconciler", fast, lab.Env("STATE_DIRECTORY="+os.DevNull)).Ready()
	forgetful.AwaitLog("heartbeats are kept only in memory")
	s.awaitBeats(12)
	s.must(s.cluster.Restart(s.Ctx))
	s.awaitGate("open")
	stop(forgetful)

	// The file is stale now.
	reconciler = staysClosed()
	s.operator("failover", "open", "--original-server", "--reason", "only restarted").Must(t)
	reconciler.Ready()
	s.awaitBeats(2)

	// A copy at another address has no file, although its last heartbeat is the file's.
	stop(reconciler)
	clone := labtest.NewServer(t, s.db, s.db.Backup(t).Start(t))
	s.Start("reconciler", lab.Through(clone.DSN("reconciler"))).AwaitLog("empty_witness")
}

// A database of the previous release has heartbeats, and no reconciler has kept one.
func TestFirstRestartAfterAnUpgradeNeedsNobody(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	_, err := s.Probe.Exec(s.Ctx, `UPDATE leasehold.contract_beat SET beat = 1000`)
	s.must(err)
	s.must(s.cluster.Restart(s.Ctx))
	s.Start("reconciler").Ready()
	s.awaitGate("open")
}

// No reconciler runs during the acknowledgement, so the database's heartbeats stay behind the file's.
func TestAcknowledgementSupersedesTheFile(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	snapshot := s.db.Backup(t)
	s.must(s.cluster.Restart(s.Ctx))
	for _, restored := range []bool{false, true} {
		if restored {
			s.restore(snapshot)
		}
		s.operator("failover", "acknowledge", "--fenced", "--reason", "both reach incarnation 2").Must(t)
		reconciler := s.Start("reconciler")
		s.awaitBeats(2)
		stop(reconciler)
	}
}
