package failover_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/contract"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
)

// archived is a site whose server archives its log, and where.
func archived(t *testing.T) (*site, string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "leasehold-archive-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // a folder below /tmp that is left over harms nobody
	// The server's user writes there.
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	settings := pgtest.Replicated()
	maps.Copy(settings, map[string]string{"archive_mode": "on", "archive_command": "test ! -f " + dir + "/%f && cp %p " + dir + "/%f"})
	return newSiteOn(t, pgtest.NewPrivate(t, settings)), dir
}

// archive waits until the log as it is now is in the archive.
func (s *site) archive() {
	s.t.Helper()
	segment := s.sql(s.db.Cluster, `SELECT pg_walfile_name(pg_switch_wal())`)
	s.until("the log is archived", func() bool {
		return s.sql(s.db.Cluster, `SELECT coalesce(last_archived_wal, '') >= '`+segment+`' FROM pg_stat_archiver`) == "true"
	})
}

// Somebody makes a mistake, and the database is recovered from a base backup and the
// archived log to a point before it. Nothing but the timeline tells it from a
// promotion, and everything after the point is gone: runs, terms, sent operations.
func TestARecoveryToAPointInTimeIsClosedUntilSomebodyLooked(t *testing.T) {
	t.Parallel()
	s, dir := archived(t)
	original := s.on(s.db.Cluster)
	stop := s.keep(original, nil)
	s.more(2)
	backup := s.db.Backup(t)

	w := lab.NewWorld(t, original, &programs)
	run := w.Submit(store.NewTask{TaskID: "before-the-point", Workflow: "nobody's"})
	worker := w.Open("worker", nil)
	old := w.AcquireRun(worker, run, patience)
	old.Plan("t", lab.Keyed(), "early")
	s.sql(original.cluster, `SELECT pg_create_restore_point('before the mistake')`)
	for range 3 { // terms that nobody will know of
		if err := worker.ReleaseLease(t.Context(), old.Lease); err != nil {
			t.Fatal(err)
		}
		old = w.AcquireRun(worker, run, patience)
	}
	if got := w.Claim(w.Open("dispatcher", nil), "t", 5, time.Minute); len(got) != 1 {
		t.Fatalf("sent after the point: %v", got)
	}
	if _, err := s.task(w.Operator, "after-the-point"); err != nil {
		t.Fatal(err)
	}
	s.until("the witness has heard of those terms", func() bool { return water(t, s).TopEpoch >= old.Lease.Epoch })
	s.archive()
	stop()
	if err := original.cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}

	restored := s.on(backup.Recover(t, map[string]string{
		"restore_command": "cp " + dir + "/%f %p", "recovery_target_name": "before the mistake", "recovery_target_action": "promote",
	}))
	s.until("the point is reached", func() bool { return s.sql(restored.cluster, `SELECT pg_is_in_recovery()`) == "false" })
	c, err := s.open(restored, "operator").Contract(t.Context())
	if err != nil || c.Live.System != c.Known.System || c.Live.Timeline == c.Known.Timeline {
		t.Fatalf("it is no recovery to a point in time, and the test says nothing: %+v %v", c, err)
	}
	s.keep(restored, nil) // and it changes nothing
	if answer, err := s.open(restored, "reconciler").ReopenAfterRestart(t.Context(), water(t, s)); answer != store.ReopenPromoted || err != nil {
		t.Errorf("it is %q, %v", answer, err)
	}
	after := lab.NewWorld(t, restored, &programs)
	if st, code := s.status(after, restored); code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossCertain || st.Loss.Beats == 0 {
		t.Errorf("status %d: %+v", code, st.Loss)
	}
	if _, err := s.task(after.Operator, "too-early"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write before anybody looked: %v", err)
	}
	request := store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"t": 5}, TTL: time.Minute}
	if got, err := after.Open("dispatcher", nil).ClaimOperations(t.Context(), request); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a claim before anybody looked: %v, %v", got, err)
	}
	if a := s.command(after, restored, "failover", "acknowledge", "--fenced", "--reason", "recovered to before the mistake"); a.Code != 0 {
		t.Fatalf("acknowledge: %+v", a)
	}
	if st, code := s.status(after, restored); code != 0 || st.Database.Incarnation != 2 {
		t.Errorf("status %d: %+v", code, st.Database)
	}
	if n := s.sql(restored.cluster, `SELECT string_agg(task_id, ',') FROM leasehold.agent_tasks`); n != "before-the-point" {
		t.Errorf("the tasks are %s", n)
	}
	// The epochs that were given out after the point are not given out again.
	next := after.AcquireRun(after.Open("worker", nil), run, patience)
	if next.Lease.Epoch <= old.Lease.Epoch {
		t.Errorf("epoch %d after %d: not raised", next.Lease.Epoch, old.Lease.Epoch)
	}
	if r := after.WithLease(after.Open("worker", nil), old.Lease, old.Revision, patience).Write(store.WriteCheckpoint, nil); !errors.Is(r.Err, protocol.ErrLeaseLost) {
		t.Errorf("a write under a lease of the lost time: %v", r.Err)
	}
	// The same operation, again, at a tool that recognises it.
	if got := after.Claim(after.Open("dispatcher", nil), "t", 5, time.Minute); len(got) != 1 || got[0].Claim.OperationID != lab.OpID(run, "early") {
		t.Errorf("claimed %v", got)
	}
}

// haunt has a takeover that waits for a standby be cancelled: it is in doubt for
// whoever asked for it, and its row is there for everybody else.
func (s *site) haunt(primary at, run protocol.RunID) protocol.Owner {
	s.t.Helper()
	owner, st := protocol.NewOwner(), s.open(primary, "worker")
	outcome := make(chan error, 1)
	go func() {
		// Repeated, it is found; that it was confirmed takes longer than this.
		ctx, stop := context.WithTimeout(s.t.Context(), 4*time.Second)
		defer stop()
		_, err := st.AcquireLease(ctx, run, owner, patience, "ghost")
		outcome <- err
	}()
	s.until("the takeover waits for the standby, and is cancelled", func() bool {
		return s.sql(primary.cluster, `SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity
			WHERE wait_event = 'SyncRep' AND application_name = 'test worker' AND query LIKE '%acquire_lease%'`) != "0"
	})
	if err := <-outcome; !errors.Is(err, protocol.ErrOutcomeUnknown) {
		s.t.Errorf("a takeover that only this server has: %v", err)
	}
	return owner
}

// The standby is gone, a takeover waits for it, the wait is cancelled, and its row
// can be seen by everybody: a ghost. The primary is lost then, and the standby, which
// never had it, takes its place. It gives the same epoch to somebody else; what tells
// the two apart is that no owner is given out twice, and no epoch either once
// somebody has acknowledged.
func TestATermThatOnlyTheLostPrimaryHadIsNobodysAfterwards(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.on(s.db.Cluster), s.on(s.db.Standby(t))
	s.synchronous()
	synchronous := func(c *contract.Config) { c.Durability = store.DurabilitySynchronous }
	stop := s.keep(primary, synchronous)
	s.more(2)
	w := lab.NewWorld(t, primary, &programs)
	run := w.Submit(store.NewTask{TaskID: "haunted", Workflow: "nobody's"})
	worker := w.Open("worker", nil)
	before := w.AcquireRun(worker, run, patience)
	if err := worker.ReleaseLease(t.Context(), before.Lease); err != nil {
		t.Fatal(err)
	}
	if err := standby.cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	ghost := s.haunt(primary, run)
	if got := s.sql(primary.cluster, `SELECT owner FROM leasehold.worker_leases`); got != ghost.String() {
		t.Fatalf("the lease is %q's and not the ghost's, and the test says nothing", got)
	}
	stop()
	if err := primary.cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := standby.cluster.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.promote(standby.cluster)
	after := lab.NewWorld(t, standby, &programs)
	// Nobody was told of it: nothing that was acknowledged is missing.
	if st, code := s.status(after, standby); code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossNone {
		t.Errorf("status %d: %+v", code, st.Loss)
	}
	if n := s.sql(standby.cluster, `SELECT count(*) FROM leasehold.lease_journal WHERE owner = '`+ghost.String()+`'`); n != "0" {
		t.Errorf("the standby had it, and the test says nothing: %s", n)
	}
	// It has the lost primary's configuration, and no standby of its own yet: the
	// acknowledgement would wait for one for ever.
	s.sql(standby.cluster, `ALTER SYSTEM SET synchronous_standby_names = '*'`, `SELECT pg_reload_conf()`)
	if a := s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "too early"); a.Code != 4 ||
		!strings.Contains(a.Errors, "clear that setting") || water(t, s).Incarnation != 1 {
		t.Errorf("acknowledged without the standby that commits wait for: %+v", a)
	}
	s.sql(standby.cluster, `ALTER SYSTEM SET synchronous_standby_names = ''`, `SELECT pg_reload_conf()`)
	if a := s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "the primary was lost"); a.Code != 0 {
		t.Fatalf("acknowledge: %+v", a)
	}
	if a := s.command(after, standby, "failover", "durability", "asynchronous", "--reason", "alone for now"); a.Code != 0 {
		t.Fatalf("durability: %+v", a)
	}
	next := after.AcquireRun(after.Open("worker", nil), run, patience)
	if next.Lease.Epoch <= before.Lease.Epoch+1 || next.Lease.Owner == ghost {
		t.Errorf("epoch %d of %s: the ghost had %d", next.Lease.Epoch, next.Lease.Owner, before.Lease.Epoch+1)
	}
	lost := protocol.Lease{RunID: run, Owner: ghost, Epoch: before.Lease.Epoch + 1}
	if r := after.WithLease(after.Open("worker", nil), lost, next.Revision, patience).Write(store.WriteCheckpoint, nil); !errors.Is(r.Err, protocol.ErrLeaseLost) {
		t.Errorf("the ghost's write: %v", r.Err)
	}
	if r := next.Write(store.WriteCheckpoint, nil); r.Err != nil {
		t.Errorf("the owner's write: %v", r.Err)
	}
}
