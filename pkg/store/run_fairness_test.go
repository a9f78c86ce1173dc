//go:build ci

package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) queueFor(tenant, workflow string, priority, n int) {
	b.t.Helper()
	b.asSuperuser(fmt.Sprintf(`SELECT count(*) FROM generate_series(1, %d) i, leasehold.insert_tasks(ARRAY[i || '-' || gen_random_uuid()],
	  ARRAY[replace('%s', '#', i::text)], '{%s}', '{default}', '{1}', '{d}', '{%d}', '{10}', '{NULL}', '{NULL}', '{NULL}', 'test', NULL, NULL, NULL)`,
		n, tenant, workflow, priority))
}

// acquireTenants makes one acquisition of each size, and returns the sorted tenants of each.
func (b *bundle) acquireTenants(sizes ...int) string {
	b.t.Helper()
	var batches []string
	for _, n := range sizes {
		got, err := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
			Owners: newOwners(n), Workflows: []string{"wf", "zz", "wf"}, Queues: []string{"default"}, TTL: time.Hour,
		})
		if err != nil {
			b.t.Fatal(err)
		}
		var tenants []string
		for _, a := range got {
			tenants = append(tenants, a.Tenant)
		}
		slices.Sort(tenants)
		batches = append(batches, strings.Join(tenants, ""))
	}
	return strings.Join(batches, " ")
}

func TestRunsAreAcquiredRoundRobin(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queueFor("b", "wf", 0, 50)
	b.queueFor("c", "zz", 0, 4)
	b.queueFor("a", "wf", 0, 3)
	b.queueFor("u", "wf", -1, 1)
	b.queueFor("l", "wf", 1, 1)
	if got, want := b.acquireTenants(2, 1, 1, 1, 2, 6, 6), "au b c a bc abbbcc bbbbbb"; got != want {
		t.Errorf("took %q, want %q", got, want)
	}
}

func TestUrgentRunsDoNotResetTheRoundRobinOfOthers(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queueFor("a", "wf", 0, 5)
	b.queueFor("b", "wf", 0, 5)
	for _, want := range []string{"z a", "z b", "z a"} {
		b.queueFor("z", "wf", -1, 1)
		if got := b.acquireTenants(1, 1); got != want {
			t.Fatalf("took %q, want %q", got, want)
		}
	}
}

func TestSmallRunsGoRoundRobinPastLargeOnes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queueFor("a", "wf", 0, 5)
	b.queueFor("b", "wf", 0, 5)
	b.asSuperuser(`UPDATE leasehold.run_queue SET large = true`)
	b.queueFor("b", "wf", 0, 2)
	b.queueFor("c", "wf", 0, 1)
	tenants := ""
	for range 4 {
		got, err := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
			Owners: newOwners(1), Workflows: []string{"wf"}, Queues: []string{"default"}, TTL: time.Hour, SkipLarge: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range got {
			tenants += a.Tenant
		}
	}
	if large := b.acquireTenants(20); tenants != "bcb" || large != "aaaaabbbbb" {
		t.Errorf("took the small runs of %q, and then the large runs of %q", tenants, large)
	}
}

func TestRoundRobinReadsNeitherAllRunsNorAllTenants(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	conn, err := b.db.Pool(t, "worker").Acquire(b.ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release()
	const entries = `SELECT sum(pg_stat_get_xact_tuples_returned(indexrelid))::bigint FROM pg_index WHERE indrelid = 'leasehold.run_queue'::regclass`
	take := func(lastTenants string) (read int) {
		var before int
		batch := &pgx.Batch{}
		batch.Queue(entries).QueryRow(func(r pgx.Row) error { return r.Scan(&before) })
		batch.Queue(`SELECT FROM leasehold.acquire_runs(ARRAY[gen_random_uuid(), gen_random_uuid()]::text[], '{wf}', '{default}', 60000, 'w', false, 6,
		  nullif($1, '')::jsonb, NULL)`, lastTenants)
		batch.Queue(entries).QueryRow(func(r pgx.Row) error { return r.Scan(&read) })
		if err := conn.SendBatch(b.ctx, batch).Close(); err != nil {
			t.Fatal(err)
		}
		return read - before
	}
	// The session keeps the plans that it makes for these two rows.
	b.queueFor("t#", "wf", 0, 2)
	take("{}")
	for _, tenant := range []string{"a", "t#"} {
		b.queueFor(tenant, "wf", 0, 600)
		for _, lastTenants := range []string{"", "{}", `{"0":"t5"}`} {
			if read := take(lastTenants); read > 50 {
				t.Errorf("after queuing for %s, last tenants %q read %d index entries", tenant, lastTenants, read)
			}
		}
	}
}
