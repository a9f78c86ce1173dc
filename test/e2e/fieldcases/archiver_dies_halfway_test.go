//go:build release

package fieldcases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
)

// open-dxp/opendxp#180 (report, 2026-08-26): a maintenance task copied old rows to an archive
// table, and deleted them in a second step. Each interruption between the steps made the next pass
// copy the same rows again, so the archive grew without limit.
//
// The test kills a reconciler at four points of an archive batch: before the copies, between copies
// and deletions, before the task's own entry, and just after the batch. It then
// kills one during a purge.
func TestKilledArchiverNeitherLosesNorDuplicatesRows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	operator, worker := w.Open("operator", nil), w.Open("worker", nil)
	const n = 20
	for range n {
		run := w.Submit(store.NewTask{Workflow: "unserved"})
		w.AcquireRun(worker, run, time.Minute).Plan("pay", lab.Queryable(), "a", "b")
		if err := operator.CancelRun(w.Ctx, run, store.Actor{Name: "test"}); err != nil {
			t.Fatal(err)
		}
	}
	live := w.Submit(store.NewTask{Workflow: "unserved"})
	w.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
		UPDATE leasehold.agent_runs SET created_at = created_at - interval '9 h', finished_at = finished_at - interval '9 h';
		UPDATE leasehold.tool_operations SET created_at = created_at - interval '9 h'; COMMIT`)
	before := w.Text(historySQL)
	steps := func(waiting string) int64 {
		return w.Number(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND state = 'active'
			AND query ~ 'leasehold.(archive|purge)_runs' AND coalesce(wait_event_type, '') LIKE $1 AND pid <> pg_backend_pid()`, waiting)
	}
	archived := func() int64 { return w.Number(`SELECT count(*) FROM leasehold.archived_tasks`) }
	start := func() *lab.Process {
		return w.Start("reconciler", lab.Set("retention.rules", "after=1h"), lab.Set("retention.interval", "1s"),
			lab.Set("retention.batch", "4"), lab.Set("retention.pause", "300ms"))
	}

	for _, lock := range []string{
		"LOCK TABLE leasehold.archived_runs IN SHARE MODE",
		"LOCK TABLE leasehold.run_journal IN SHARE MODE",
		"LOCK TABLE leasehold.archived_tasks IN SHARE MODE",
	} {
		was := archived()
		release := w.Hold(lock)
		p := start()
		w.Until("the step waits at: "+lock, func() bool { return steps("Lock") > 0 })
		if archived() != was {
			t.Errorf("%s: it did not hold the step up", lock)
		}
		p.Kill()
		// The server may or may not finish the batch. Either is safe, because it is one
		// transaction.
		release()
		w.Until("the server's part is over", func() bool { return steps("%") == 0 })
		if after := w.Text(historySQL); after != before {
			t.Errorf("killed at %s, the history is another", lock)
		}
	}
	p, was := start(), archived()
	w.Until("a step is made", func() bool { return archived() > was })
	p.Kill()
	start()
	w.Until("all are archived", func() bool { return archived() == n })
	if after := w.Text(historySQL); after != before {
		t.Error("the history is another")
	}
	if got := w.Number(`SELECT count(*) FROM leasehold.agent_runs`); got != 1 || w.Run(live).Status != string(protocol.RunPending) {
		t.Errorf("%d runs are live", got)
	}
	if a := w.Leasehold(w.AsOperator(), "archive", "check", "-o", "json"); a.Code != 0 {
		t.Errorf("archive check: %+v", a)
	}

	// The reconcilers so far allow no purge.
	for name := range strings.FieldsSeq(w.Text(`SELECT string_agg(name, ' ') FROM leasehold.process_reports WHERE role = 'reconciler'`)) {
		const lapsedMeanwhile = 3
		if a := w.Leasehold(w.AsOperator(), "tool", "dismiss", name, "--reason", "new retention"); a.Code != lapsedMeanwhile {
			a.Must(t)
		}
	}
	// A purge is killed between its deletes of the archive and of the task rows.
	purge := func() *lab.Process {
		return w.Start("reconciler", lab.Set("retention.rules", "after=1h purge_after=8h"), lab.Set("retention.interval", "1s"),
			lab.Set("retention.batch", "4"), lab.Set("reconciler.stats_interval", "1s"))
	}
	release := w.Hold("LOCK TABLE leasehold.child_tasks IN SHARE MODE")
	p = purge()
	w.Until("the purge waits", func() bool { return steps("Lock") > 0 })
	p.Kill()
	release()
	p = purge().Ready()
	w.Until("all are purged", func() bool { return w.Number(`SELECT count(purged_at) FROM leasehold.agent_tasks`) == n })
	w.Until("the metrics count them", func() bool {
		return p.Metric("leasehold_purged_tasks_total") >= n-4 && p.Metric("leasehold_storage_bytes") > 0
	})
	if rows := w.Text(historySQL); !strings.HasPrefix(rows, "1 ") {
		t.Errorf("%s rows are left beside the live run", rows)
	}
}

// historySQL returns the count and a checksum of all live and archived rows.
const historySQL = `SELECT count(*) || ' ' || md5(string_agg(x.line, '' ORDER BY x.line)) FROM (
	SELECT r::text FROM leasehold.agent_runs r UNION ALL SELECT r::text FROM leasehold.archived_runs r
	UNION ALL SELECT j::text FROM leasehold.run_journal j UNION ALL SELECT j::text FROM leasehold.archived_run_journal j
	UNION ALL SELECT l::text FROM leasehold.lease_journal l UNION ALL SELECT l::text FROM leasehold.archived_lease_journal l
	UNION ALL SELECT o::text FROM leasehold.tool_operations o UNION ALL SELECT o::text FROM leasehold.archived_operations o
	UNION ALL SELECT e::text FROM leasehold.operation_journal e UNION ALL SELECT e::text FROM leasehold.archived_operation_journal e
) AS x(line)`
