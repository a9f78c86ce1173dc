//go:build ci

package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

func requestFor(runs int) store.AcquireRequest {
	return store.AcquireRequest{Owners: newOwners(runs), Workflows: []string{"wf"}, Queues: []string{"default"}, TTL: time.Hour}
}

// wantAcquired makes one acquisition, which must find n runs. Unless it is full, it must leave a mark.
func (b *bundle) wantAcquired(what string, n int) {
	b.t.Helper()
	request := requestFor(10)
	got, err := b.worker.AcquireRuns(b.ctx, request)
	if mark := b.worker.QueueMark(request); err != nil || len(got) != n || (n < len(request.Owners) && mark == "{}") {
		b.t.Fatalf("%s: acquired %d runs, want %d: %v, mark %s", what, len(got), n, err, mark)
	}
}

// pollSQL is an acquisition with the worker's mark, as if its sweep were age ago.
func (b *bundle) pollSQL(age string) string {
	return fmt.Sprintf(`SELECT count(run_id)::text FROM leasehold.acquire_runs('{a,b}', '{wf}', '{default}', 60000, 'w', false, 6, '{}',
	  '%s' || jsonb_build_object('swept', now() - interval '%s'))`, b.worker.QueueMark(requestFor(0)), age)
}

// leaveDeadRows opens a snapshot, and lets n rows pass through each table that a poll searches.
func (b *bundle) leaveDeadRows(n int) {
	b.t.Helper()
	b.holdSnapshot()
	b.plant(spot{},
		`INSERT INTO leasehold.run_queue SELECT gen_random_uuid(), 'wf', 'default', i % 3, clock_timestamp(), i % 2 = 0 FROM generate_series(1, `+fmt.Sprint(n)+`) i`,
		`INSERT INTO leasehold.slot_updates SELECT run_id, true, 'k', available_at FROM leasehold.run_queue`,
		`INSERT INTO leasehold.pending_signals (task_id, run_id, name, data, sender) SELECT 't', run_id, 'go', '1', 's' FROM leasehold.run_queue`)
	b.plant(spot{}, `DELETE FROM leasehold.run_queue`, `DELETE FROM leasehold.slot_updates`, `DELETE FROM leasehold.pending_signals`)
}

func TestPollSkipsTheDeadRowsThatAnOldSnapshotKeeps(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.taken("default")
	if mark := b.worker.QueueMark(requestFor(0)); mark != "{}" {
		t.Errorf("a clean queue gave the mark %s", mark)
	}
	b.leaveDeadRows(20000)
	b.wantAcquired("after the runs", 0)
	usual := b.buffers(b.pollSQL("0"))
	sweep := b.buffers(b.pollSQL("11 s"))
	t.Logf("a poll reads %d buffers, and a sweep %d", usual, sweep)
	if usual >= 200 || sweep < 1000 {
		t.Error("want under 200, and over 1,000")
	}
}

func TestQueueMarkHidesNoRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.leaveDeadRows(5000)
	slow, err := b.db.Conn(t, "").Begin(b.ctx)
	b.noError(err)
	_, err = slow.Exec(b.ctx, `SELECT FROM unnest(ARRAY[NULL, clock_timestamp() + '50 ms']) at, leasehold.insert_tasks(ARRAY[gen_random_uuid()::text],
	  '{default}', '{wf}', '{default}', '{1}', '{d}', '{0}', '{10}', ARRAY[at], '{NULL}', '{NULL}', 'test', NULL, NULL, NULL)`)
	b.noError(err)
	running := b.running()
	parked := b.running()
	parked.parkOn(parked.plan("s", "pay", keyed).ID)
	b.asSuperuser(`SELECT pg_sleep(0.05)`)
	b.wantAcquired("at first", 0)
	b.queueFor("a", "wf", 5, 1)
	b.wantAcquired("new", 1)
	b.queueFor("b", "wf", -5, 12)
	b.wantAcquired("more urgent", 10)
	b.wantAcquired("left over", 2)
	b.noError(slow.Commit(b.ctx))
	b.wantAcquired("committed late", 2)
	running.release()
	b.wantAcquired("requeued", 1)
	b.sendAll("pay")
	b.wantAcquired("woken before its timer", 1)
	b.task(func(n *store.NewTask) { n.ConcurrencyKey = "k" })
	b.wantAcquired("admitted", 1)

	b.pauseQueue("default")
	b.task(nil)
	b.wantAcquired("paused", 0)
	b.resumeQueue("default")
	b.wantAcquired("resumed", 1)

	b.task(nil)
	b.asSuperuser(`UPDATE leasehold.run_queue SET ready = false, available_at = now() + '1 h'`)
	b.wantAcquired("asleep", 0)
	b.plant(spot{}, `UPDATE leasehold.run_queue SET available_at = now()`) // as if time had passed
	b.wantAcquired("promoted", 1)

	b.task(nil)
	other, err := b.db.Conn(t, "").Begin(b.ctx)
	b.noError(err)
	_, err = other.Exec(b.ctx, `DELETE FROM leasehold.run_queue`)
	b.noError(err)
	b.wantAcquired("taken by another worker", 0)
	b.noError(other.Rollback(b.ctx))
	b.wantAcquired("rolled back", 1)
}

func TestQueueSweepFindsARunBehindTheMark(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.leaveDeadRows(5000)
	b.wantAcquired("at first", 0)
	b.task(nil)
	b.plant(spot{}, `UPDATE leasehold.run_queue SET written_by = '0'`)
	if got := b.text(b.pollSQL("0")) + " " + b.text(b.pollSQL("11 s")); got != "0 1" {
		t.Errorf("a poll and a sweep acquired %s", got)
	}
}
