//go:build ci

package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

// holdSnapshot keeps vacuum from removing rows until the test ends.
func (b *bundle) holdSnapshot() {
	b.t.Helper()
	backup, err := b.db.Conn(b.t, "").BeginTx(b.ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	b.noError(err)
	_, err = backup.Exec(b.ctx, `SELECT count(*) FROM pg_class`)
	b.noError(err)
}

// leaveDeadRuns lets 20,000 runs of 20 tenants pass through the queue under a snapshot, and then queues a backlog of those tenants.
func (b *bundle) leaveDeadRuns() {
	b.t.Helper()
	b.holdSnapshot()
	b.plant(spot{}, `INSERT INTO leasehold.run_queue (run_id, tenant_id, workflow, queue, priority, available_at, ready)
	  SELECT gen_random_uuid(), (i % 20 + 1)::text, 'wf', 'default', 0, now() - interval '1 minute' * (1 + random()), true FROM generate_series(1, 20000) i`)
	b.plant(spot{}, `DELETE FROM leasehold.run_queue`)
	for range 10 {
		b.queueFor("#", "wf", 0, 20)
	}
}

// acquireWithFloor makes a full acquisition, which must leave a floor. It returns the tenants of the runs.
func (b *bundle) acquireWithFloor(n int) (tenants []string) {
	b.t.Helper()
	request := requestFor(n)
	got, err := b.worker.AcquireRuns(b.ctx, request)
	if mark := b.worker.QueueMark(request); err != nil || len(got) != n || !strings.Contains(mark, "floor") {
		b.t.Fatalf("acquired %d runs, want %d: %v, mark %s", len(got), n, err, mark)
	}
	for _, run := range got {
		tenants = append(tenants, run.Tenant)
	}
	return tenants
}

func TestPollWithABacklogSkipsDeadRows(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.leaveDeadRuns()
	b.acquireWithFloor(20)
	usual, sweep := b.buffers(b.pollSQL("0")), b.buffers(b.pollSQL("11 s"))
	t.Logf("a poll reads %d buffers, and a sweep %d", usual, sweep)
	// The poll reads the dead entries of two indexes, because it serves the tenants round robin. It must not read the dead rows.
	if usual >= 1500 || sweep < 20000 {
		t.Error("want under 1,500, and over 20,000")
	}
}

func TestQueueFloorHidesNoRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.leaveDeadRuns()
	urgent := func(tenant, key string) {
		b.task(func(n *store.NewTask) {
			n.Tenant, n.Priority, n.AvailableAt, n.ConcurrencyKey = tenant, -1, time.Now().Add(-time.Hour), key
		})
	}
	wantNext := func(tenant string) {
		t.Helper()
		if got := b.acquireWithFloor(1); got[0] != tenant {
			t.Fatalf("acquired a run of %s, want %s", got[0], tenant)
		}
	}
	slow, err := b.db.Conn(t, "").Begin(b.ctx)
	b.noError(err)
	_, err = slow.Exec(b.ctx, `SELECT FROM leasehold.insert_tasks('{late}', '{late}', '{wf}', '{default}', '{1}', '{d}', '{-1}', '{10}', '{NULL}',
	  ARRAY[now() - interval '2 hours'], '{NULL}', 'test', NULL, NULL, NULL)`)
	b.noError(err)
	b.acquireWithFloor(20)

	urgent("backdated", "")
	urgent("backdated", "")
	wantNext("backdated")
	b.asSuperuser(`SELECT pg_sleep(1)`) // the next poll raises the floor
	wantNext("backdated")
	b.noError(slow.Commit(b.ctx))
	wantNext("late")

	urgent("admitted", "k")
	b.plant(spot{}, `UPDATE leasehold.run_slots SET available_at = now() - interval '3 hours'`)
	wantNext("admitted")
}

func TestQueueFloorIsTheOldestReadyRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, oldest := range []string{"0, now()", "0, NULL", "7, NULL", "7, now() - interval '1 day'"} {
		b.plant(spot{},
			`INSERT INTO leasehold.run_queue (run_id, workflow, queue, ready, available_at, priority, run_created_at)
			 SELECT gen_random_uuid(), 'wf', 'default', true, '2001-01-01', priority, started
			 FROM generate_series(-1, 8) priority, unnest(ARRAY[NULL, now() - interval '1 hour']) started`,
			`INSERT INTO leasehold.run_queue (run_id, workflow, queue, ready, available_at, priority, run_created_at)
			 VALUES (gen_random_uuid(), 'wf', 'default', true, '2000-01-01', `+oldest+`)`)
		if got := b.text(`SELECT leasehold.queue_floor('{other,wf}', '{default}', '-infinity')::date::text`); got != "2000-01-01" {
			t.Errorf("with the oldest run at %s, the floor is %s", oldest, got)
		}
		b.plant(spot{}, `DELETE FROM leasehold.run_queue`)
	}
}

func TestClaimsOfManyTenantsSkipDeadRows(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	b.holdSnapshot()
	for i := range 20 {
		b.backlog(fmt.Sprint("t", i), 0, 100, keyed)
	}
	// Neighbours in a lane are now on different pages, as the calls of interleaved tenants are.
	b.plant(spot{}, `UPDATE leasehold.tool_operations SET updated_at = now() - interval '1 hour' * (1 + random())`)
	b.within(time.Minute, "the calls and a floor", func() bool {
		return len(b.claim("pay", 100, time.Hour)) == 0 && time.Since(b.dispatcher.LaneFloor("pay")) < time.Hour
	})
	late := b.backlog("t19", 0, 1, keyed)
	b.aged("2 seconds", late...)

	for _, tenantRate := range []int{0, 100} {
		claim := func(floor string) int {
			return b.buffers(fmt.Sprintf(`SELECT 1 / count(operation_id) FROM leasehold.claim_operations(gen_random_uuid()::text, '{pay}', '{20}', 60000, false,
			  '{0}', '{}', '{}', '{}', '{0}', '{0}', '{1}', NULL, '{%d}', '{100}', ARRAY[%s::timestamptz], '{false}')`, tenantRate, floor))
		}
		if bounded, all := claim("(now() - interval '30 minutes')"), claim("NULL"); bounded >= 300 || all < 1000 {
			t.Errorf("with a tenant_rate of %d, a claim reads %d buffers with a floor and %d without", tenantRate, bounded, all)
		}
	}
	b.within(time.Minute, "the call that committed late", func() bool { return len(b.claim("pay", 1, time.Hour)) == 1 })
}

func TestLaneFloorStaysBelowThrottledCalls(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.aged("1 hour", b.backlog("a", 0, 3, keyed)...)
	b.claimRated(100)
	b.backlog("b", 0, 1, keyed)
	const atThrottled = `SELECT (leasehold.lane_floor('pay', '-infinity') = updated_at)::text FROM leasehold.tool_operations WHERE leasehold.is_throttled(lane)`
	if got := b.text(atThrottled); got != "true" {
		t.Error("the floor is not the time of the throttled call")
	}
}
