//go:build release

package failover_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// newArchivingSite returns a site whose server archives its WAL, and the archive's folder.
func newArchivingSite(t *testing.T) (*site, string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "leasehold-archive-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	// The server may run as another user.
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	settings := pgtest.Replicated()
	maps.Copy(settings, map[string]string{"archive_mode": "on", "archive_command": "test ! -f " + dir + "/%f && cp %p " + dir + "/%f"})
	return newSiteOn(t, pgtest.NewPrivate(t, settings)), dir
}

// archive waits until the current WAL is archived.
func (s *site) archive() {
	s.t.Helper()
	segment := s.primary().SQL(`SELECT pg_walfile_name(pg_switch_wal())`)
	s.until("the log is archived", func() bool {
		return s.primary().SQL(`SELECT coalesce(last_archived_wal, '') >= '`+segment+`' FROM pg_stat_archiver`) == "true"
	})
}

// The database is recovered from a base backup and archived WAL to an earlier point. Only the
// timeline distinguishes that from a promotion. All later runs, epochs and sent operations are
// lost.
func TestPointInTimeRecoveryClosesGateUntilAcknowledged(t *testing.T) {
	t.Parallel()
	s, dir := newArchivingSite(t)
	original := s.primary()
	stop := s.startKeeper(original, nil)
	s.awaitBeats(2)
	backup := s.db.Backup(t)

	w := lab.NewWorld(t, original, &programs)
	run := w.Submit(store.NewTask{TaskID: "before-the-point", Workflow: "unserved"})
	worker := w.Open("worker", nil)
	old := w.AcquireRun(worker, run, waitLimit)
	old.Plan("t", lab.Keyed(), "early")
	original.SQL(`SELECT pg_create_restore_point('before the mistake')`)
	for range 3 { // epochs that the recovery will lose
		if err := worker.ReleaseLease(t.Context(), old.Lease); err != nil {
			t.Fatal(err)
		}
		old = w.AcquireRun(worker, run, waitLimit)
	}
	if got := w.Claim(w.Open("dispatcher", nil), "t", 5, time.Minute); len(got) != 1 {
		t.Fatalf("sent after the point: %v", got)
	}
	if _, err := s.task(w.Operator, "after-the-point"); err != nil {
		t.Fatal(err)
	}
	s.until("the witness has heard of those terms", func() bool { return witnessBeat(t, s).TopEpoch >= old.Lease.Epoch })
	s.archive()
	stop()
	if err := original.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}

	restored := s.on(backup.Recover(t, map[string]string{
		"restore_command": "cp " + dir + "/%f %p", "recovery_target_name": "before the mistake", "recovery_target_action": "promote",
	}))
	s.until("the point is reached", func() bool { return restored.SQL(`SELECT pg_is_in_recovery()`) == "false" })
	c, err := s.open(restored, "operator").Contract(t.Context())
	if err != nil || c.Live.System != c.Known.System || c.Live.Timeline == c.Known.Timeline {
		t.Fatalf("it is no recovery to a point in time, so the test proves nothing: %+v %v", c, err)
	}
	s.startKeeper(restored, nil) // a keeper must not reopen the gate
	if answer, err := s.open(restored, "reconciler").ReopenAfterRestart(t.Context(), witnessBeat(t, s)); answer != store.ReopenPromoted || err != nil {
		t.Errorf("it is %q, %v", answer, err)
	}
	after := lab.NewWorld(t, restored, &programs)
	if st, code := s.status(after, restored); code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossCertain || st.Loss.Beats == 0 {
		t.Errorf("status %d: %+v", code, st.Loss)
	}
	if _, err := s.task(after.Operator, "too-early"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write before the acknowledgement: %v", err)
	}
	request := store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"t": 5}, TTL: time.Minute}
	if got, err := after.Open("dispatcher", nil).ClaimOperations(t.Context(), request); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a claim before the acknowledgement: %v, %v", got, err)
	}
	if a := s.command(after, restored, "failover", "acknowledge", "--fenced", "--reason", "recovered to before the mistake"); a.Code != 0 {
		t.Fatalf("acknowledge: %+v", a)
	}
	if st, code := s.status(after, restored); code != 0 || st.Database.Incarnation != 2 {
		t.Errorf("status %d: %+v", code, st.Database)
	}
	if n := restored.SQL(`SELECT string_agg(task_id, ',') FROM leasehold.agent_tasks`); n != "before-the-point" {
		t.Errorf("the tasks are %s", n)
	}
	// Epochs that were granted after the recovery point are not reused.
	next := after.AcquireRun(after.Open("worker", nil), run, waitLimit)
	if next.Lease.Epoch <= old.Lease.Epoch {
		t.Errorf("epoch %d after %d: not raised", next.Lease.Epoch, old.Lease.Epoch)
	}
	if r := after.WithLease(after.Open("worker", nil), old.Lease, old.Revision, waitLimit).Write(store.WriteCheckpoint, nil); !errors.Is(r.Err, protocol.ErrLeaseLost) {
		t.Errorf("a write under a lease of the lost time: %v", r.Err)
	}
	// The tool deduplicates, so the operation is claimed again under the same id.
	after.FindNothing("t")
	if got := after.Claim(after.Open("dispatcher", nil), "t", 5, time.Minute); len(got) != 1 || got[0].Claim.OperationID != lab.OpID(run, "early") {
		t.Errorf("claimed %v", got)
	}
}

// unreplicatedTakeover starts a takeover and cancels its wait for the standby. The caller gets
// ErrOutcomeUnknown, but other sessions can see the new lease.
func (s *site) unreplicatedTakeover(primary labtest.Server, run protocol.RunID) protocol.Owner {
	s.t.Helper()
	owner, st := protocol.NewOwner(), s.open(primary, "worker")
	outcome := make(chan error, 1)
	go func() {
		// The store retries and finds the lease, but cannot confirm its replication within this
		// time.
		ctx, stop := context.WithTimeout(s.t.Context(), 4*time.Second)
		defer stop()
		_, err := st.AcquireLease(ctx, run, owner, waitLimit, "ghost")
		outcome <- err
	}()
	s.until("the takeover waits for the standby, and is cancelled", func() bool {
		return primary.SQL(`SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity
			WHERE wait_event = 'SyncRep' AND application_name = 'test worker' AND query LIKE '%acquire_lease%'`) != "0"
	})
	if err := <-outcome; !errors.Is(err, protocol.ErrOutcomeUnknown) {
		s.t.Errorf("a takeover that only this server has: %v", err)
	}
	return owner
}

// While the standby is down, a takeover commits on the primary alone. Then the primary is lost, and
// the standby is promoted without that lease. It could grant the same epoch again. The two leases
// stay distinct, because owners are unique and the acknowledgement raises the epochs.
func TestUnreplicatedLeaseIsInvalidAfterPromotion(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	s.primary().RequireStandby()
	synchronous := func(c *contract.Config) { c.Durability = store.DurabilitySynchronous }
	stop := s.startKeeper(primary, synchronous)
	s.awaitBeats(2)
	w := lab.NewWorld(t, primary, &programs)
	run := w.Submit(store.NewTask{TaskID: "haunted", Workflow: "unserved"})
	worker := w.Open("worker", nil)
	before := w.AcquireRun(worker, run, waitLimit)
	if err := worker.ReleaseLease(t.Context(), before.Lease); err != nil {
		t.Fatal(err)
	}
	if err := standby.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	unreplicated := s.unreplicatedTakeover(primary, run)
	if got := primary.SQL(`SELECT owner FROM leasehold.worker_leases`); got != unreplicated.String() {
		t.Fatalf("the lease is %q's and not the ghost's, so the test proves nothing", got)
	}
	stop()
	if err := primary.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := standby.Cluster.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	standby.Promote()
	after := lab.NewWorld(t, standby, &programs)
	// The takeover was never acknowledged, so no acknowledged write is lost.
	if st, code := s.status(after, standby); code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossNone {
		t.Errorf("status %d: %+v", code, st.Loss)
	}
	if n := standby.SQL(`SELECT count(*) FROM leasehold.lease_journal WHERE owner = '` + unreplicated.String() + `'`); n != "0" {
		t.Errorf("the standby had it, so the test proves nothing: %s", n)
	}
	// With the old primary's configuration and no standby, the acknowledgement would wait forever.
	standby.SQL(`ALTER SYSTEM SET synchronous_standby_names = '*'`, `SELECT pg_reload_conf()`)
	if a := s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "too early"); a.Code != 4 ||
		!strings.Contains(a.Errors, "clear that setting") || witnessBeat(t, s).Incarnation != 1 {
		t.Errorf("acknowledged without the standby that commits wait for: %+v", a)
	}
	standby.SQL(`ALTER SYSTEM SET synchronous_standby_names = ''`, `SELECT pg_reload_conf()`)
	if a := s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "the primary was lost"); a.Code != 0 {
		t.Fatalf("acknowledge: %+v", a)
	}
	if a := s.command(after, standby, "failover", "durability", "asynchronous", "--reason", "alone for now"); a.Code != 0 {
		t.Fatalf("durability: %+v", a)
	}
	next := after.AcquireRun(after.Open("worker", nil), run, waitLimit)
	if next.Lease.Epoch <= before.Lease.Epoch+1 || next.Lease.Owner == unreplicated {
		t.Errorf("epoch %d of %s: the ghost had %d", next.Lease.Epoch, next.Lease.Owner, before.Lease.Epoch+1)
	}
	lost := protocol.Lease{RunID: run, Owner: unreplicated, Epoch: before.Lease.Epoch + 1}
	if r := after.WithLease(after.Open("worker", nil), lost, next.Revision, waitLimit).Write(store.WriteCheckpoint, nil); !errors.Is(r.Err, protocol.ErrLeaseLost) {
		t.Errorf("the ghost's write: %v", r.Err)
	}
	if r := next.Write(store.WriteCheckpoint, nil); r.Err != nil {
		t.Errorf("the owner's write: %v", r.Err)
	}
}
