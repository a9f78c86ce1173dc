//go:build ci

package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestQueueStatsCountOnlyDueRuns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.task(nil)
	b.task(func(n *store.NewTask) { n.AvailableAt = time.Now().Add(time.Hour) })
	due := b.task(func(n *store.NewTask) { n.AvailableAt = time.Now().Add(time.Hour) })
	// The run is due but not yet marked ready.
	b.asSuperuser(`UPDATE leasehold.run_queue SET available_at = now() - interval '1 minute' WHERE run_id = $1`, due.String())
	stats, err := b.reconciler.LedgerStats(b.ctx)
	if err != nil || stats.QueuedRuns != 2 || stats.OldestQueued < time.Minute || stats.OldestQueued > time.Hour {
		t.Errorf("%d runs, the oldest for %s, %v; want 2, for a minute", stats.QueuedRuns, stats.OldestQueued, err)
	}
}

func TestTaskKeepsItsFirstTraceParent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const first, again = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "00-1af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"
	create := func(traceparent string) store.CreatedTask {
		t.Helper()
		out, err := b.operator.CreateTasks(b.ctx, store.Actor{Name: "test"}, []store.NewTask{{TaskID: "a", Workflow: "wf", TraceParent: traceparent}})
		if err != nil {
			t.Fatal(err)
		}
		return out[0]
	}
	made := create(first)
	if c := create(again); c.Err != nil || !c.Existed || c.RunID != made.RunID {
		t.Errorf("the same task from another trace: %+v", c)
	}
	if c := create("00-zz-01"); !errors.Is(c.Err, protocol.ErrInvalid) {
		t.Errorf("a text that is no traceparent: %+v", c)
	}
	h, plain := b.acquire(made.RunID, ttl), b.running()
	if got, err := b.worker.ReadTraceParent(b.ctx, h.lease); got != first || err != nil {
		t.Errorf("got %q %v", got, err)
	}
	if got, err := b.worker.ReadTraceParent(b.ctx, plain.lease); got != "" || err != nil {
		t.Errorf("of a task without one: %q %v", got, err)
	}
}

// The audit log and the ledger grow with the whole history, so the manual-review metrics must not
// scan them.
func TestLedgerStatsUsesNoSequentialScan(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.crowd(3000)
	b.asSuperuser(`
	  INSERT INTO leasehold.audit_log (actor, database_role, action, operation_id)
	  SELECT 'ann', 'x', 'acknowledge', CASE WHEN i % 10 = 0 THEN 'default/x/y/' || i END FROM generate_series(1, 20000) i;
	  INSERT INTO leasehold.operation_journal (operation_id, revision, entry, kind, created_at)
	  SELECT 'default/x/y/' || i, 1, i, 'contradiction', now() - i % 20 * interval '1 hour' FROM generate_series(5, 200, 5) i`)
	for _, table := range []string{"audit_log", "operation_journal", "tool_operations"} {
		seq, _ := b.reads("reconciler", table, func(tx pgx.Tx) {
			var open int64
			if err := tx.QueryRow(b.ctx, `SELECT operations FROM leasehold.ledger_stats() WHERE status = 'contradiction'`).Scan(&open); err != nil || open != 20 {
				t.Errorf("%d contradictions are open, %v; want 20", open, err)
			}
		})
		if seq > 0 {
			t.Errorf("%d rows of %s were read by sequential scan", seq, table)
		}
	}
}
