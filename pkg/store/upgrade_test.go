//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// addColumn adds a column to every table whose name matches.
func (b *bundle) addColumn(pattern string) {
	b.t.Helper()
	for _, table := range b.column(`SELECT tablename::text FROM pg_tables WHERE schemaname = 'leasehold' AND tablename ~ $1`, pattern) {
		b.asSuperuser("ALTER TABLE leasehold." + table + " ADD COLUMN added_later text")
	}
}

func TestArchiveDigestsSurviveNewColumns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.scene()
	b.age("100 hours")
	moved := b.archive(afterAnHour)
	b.addColumn(".")
	checked, _, faults, err := b.operator.CheckArchive(b.ctx, "", 1000)
	if err != nil || checked == 0 || checked != moved.Tasks || len(faults) > 0 {
		t.Errorf("checked %d of %d tasks: %v, %v", checked, moved.Tasks, faults, err)
	}
}

func TestCallsWorkWhenOnlyLiveTablesHaveNewColumns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.addColumn("^(?!archived_)")
	b.scene()
	h := b.running()
	op := h.plan("charge", "pay", keyed)
	_, getRun := b.operator.GetRun(b.ctx, h.lease.RunID)
	_, journal := b.operator.RunJournal(b.ctx, h.lease.RunID, 0, 10)
	_, terms := b.operator.LeaseTerms(b.ctx, h.lease.RunID)
	_, runEvents := b.operator.RunEvents(b.ctx, h.lease.RunID, 10)
	_, getOperation := b.operator.GetOperation(b.ctx, op.ID)
	_, events := b.operator.OperationEvents(b.ctx, op.ID)
	if err := errors.Join(getRun, journal, terms, runEvents, getOperation, events); err != nil {
		t.Error(err)
	}
}

// The previous release reads this format as its edition 2, which a rollback needs.
func TestEveryAcquisitionSetsJournalFormat6(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.acquire(b.task(nil), ttl)
	b.starts(b.task(nil))
	b.starts(b.task(nil), b.task(nil))
	if got := b.text(`SELECT string_agg(journal_format::text, '') FROM leasehold.agent_runs`); got != "6666" {
		t.Errorf("the formats are %s", got)
	}
}

func TestWorkerSkipsRunsOfANewerJournalFormat(t *testing.T) {
	t.Parallel()
	b := setup(t)
	newer := b.task(func(n *store.NewTask) { n.TaskID = "newer" })
	b.plant(spot{run: newer.String()}, `UPDATE leasehold.agent_runs SET journal_format = 99 WHERE run_id = @run`)
	check := func(run protocol.RunID) {
		t.Helper()
		behind := b.task(nil)
		got, err := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
			Owners: []protocol.Owner{protocol.NewOwner()}, Workflows: []string{"wf"}, Queues: []string{"default"}, TTL: ttl,
		})
		if err != nil || len(got) != 1 || got[0].Lease.RunID != behind {
			t.Errorf("AcquireRuns = %v, %v; want the run behind the newer one", got, err)
		}
		if _, err := b.worker.AcquireLease(b.ctx, run, protocol.NewOwner(), ttl, "test"); !errors.Is(err, protocol.ErrLeaseHeld) {
			t.Errorf("AcquireLease = %v, want ErrLeaseHeld", err)
		}
	}
	check(newer)

	// A retry replays the same journal.
	by := store.Actor{Name: "test", Reason: "test"}
	b.cancel(newer)
	resumed, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: "newer", Actor: by})
	if err != nil {
		t.Fatal(err)
	}
	check(resumed)
}

// shadowSQL creates an empty temporary table, and so a type, under the name of each of our
// tables and of the built-in types that we use.
const shadowSQL = `DO $$ DECLARE n pg_catalog.text; BEGIN
  FOR n IN SELECT tablename::pg_catalog.text FROM pg_catalog.pg_tables WHERE schemaname = 'leasehold'
    UNION SELECT unnest(ARRAY['text','uuid','jsonb','timestamptz','xid','bool','int4','int8','added','changed','gone'])
  LOOP EXECUTE format('CREATE TEMPORARY TABLE %I ()', n); END LOOP; END $$`

func TestTemporaryObjectsCannotShadowNames(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(nil)
	// The first two reach the triggers through our functions. The superuser reaches them, and the
	// other functions without a search path, with pg_temp first.
	other := b.running().lease.RunID
	for _, step := range []struct{ role, sql, want string }{
		{"worker", fmt.Sprintf(`SELECT outcome FROM leasehold.acquire_lease('%s', 'me', 30000, 'w', 1000, 6)`, run), "ok"},
		{"operator", fmt.Sprintf(`SELECT outcome FROM leasehold.cancel_run('%s', gen_random_uuid(), 'me', 'test')`, run), "ok"},
		{"", `SELECT concat('ok', leasehold.enter_gate(false), leasehold.new_run_id())`, "ok"},
		{"", fmt.Sprintf(`DELETE FROM leasehold.worker_leases WHERE run_id = '%s' RETURNING owner`, other), "ERROR: DELETE on worker_leases: the lease of a live run cannot be deleted"},
		{"", `INSERT INTO leasehold.run_queue VALUES (gen_random_uuid(), 'w', 'q', 0, now(), true) RETURNING queue`, "ERROR: INSERT on run_queue: there is no such run"},
	} {
		conn := b.db.Conn(t, step.role)
		if _, err := conn.Exec(b.ctx, shadowSQL); err != nil {
			t.Fatal(err)
		}
		var got string
		if err := conn.QueryRow(b.ctx, step.sql).Scan(&got); err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.sql, got, step.want)
		}
	}
}
