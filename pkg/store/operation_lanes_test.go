//go:build ci

package store_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// lockRows locks operations as a park does, until the returned function is called.
func (b *bundle) lockRows(ids ...protocol.OperationID) (unlock func()) {
	b.t.Helper()
	return b.hold(`SELECT FROM leasehold.tool_operations WHERE operation_id = ANY ($1) FOR NO KEY UPDATE`, texts(ids))
}

func TestClaimsFollowPriority(t *testing.T) {
	t.Parallel()
	// commit_steps registers the first kind, and commit_runs the second.
	for name, capabilities := range map[string]string{"fast path": keyed, "general path": `{"class":"none","approval":false}`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.backlog("a", 1<<31-1, 2, capabilities)
			b.backlog("b", 0, 3, capabilities)
			b.claimTenants(1)
			b.backlog("c", -1, 1, capabilities)
			b.backlog("d", -1<<31, 1, capabilities)
			if got, want := b.claimTenants(1, 2, 5), "d bc aab"; got != want {
				t.Errorf("served %q, want %q", got, want)
			}
		})
	}
}

func TestOperationsAreClaimedRoundRobinByTenant(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("a", 0, 30, keyed)
	b.backlog("b", 0, 30, keyed)
	b.backlog("c", 0, 3, keyed)
	if got, want := b.claimTenants(1, 1, 1, 1, 2, 9, 3, 3), "b c a b ac aaaabbbbc abb aab"; got != want {
		t.Errorf("served %q, want %q", got, want)
	}
}

func TestUrgentOperationsDoNotResetTheRotation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const tenants = "abcdefghijk" // more lanes than the store remembers
	for _, tenant := range tenants {
		b.backlog(string(tenant), 0, 3, keyed)
	}
	var served string
	for range tenants {
		b.backlog("z", -1, 1, keyed)
		served += strings.TrimPrefix(b.claimTenants(1, 1), "z ")
	}
	if want := "bcdefghijka"; served != want {
		t.Errorf("served %q, want %q", served, want)
	}
}

func TestOperationsRegisteredBeforeLanesAreClaimed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("a", 0, 3, keyed)
	b.plant(spot{}, `UPDATE leasehold.tool_operations SET lane = DEFAULT`)
	b.backlog("b", 0, 1, keyed)
	if got, want := b.claimTenants(2, 1, 5), "ab a a"; got != want {
		t.Errorf("served %q, want %q", got, want)
	}
}

func TestClaimBoundDoesNotPassLockedOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	old := b.backlog("a", 0, 2, keyed)
	b.aged("1 hour", old...)
	b.backlog("a", 0, 5, keyed)
	unlock := b.lockRows(old...)
	b.claimTenants(1, 1, 1) // the second claim uses up the sweep without a bound
	unlock()
	got := b.claim("pay", 2, ttl)
	if len(got) != 2 || !slices.Contains(old, got[0].Claim.OperationID) || !slices.Contains(old, got[1].Claim.OperationID) {
		t.Errorf("claimed %v, want the two oldest", got)
	}
}

func TestClaimSkipsDeadIndexEntriesUnderAnOldSnapshot(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	t.Run("one lane", func(t *testing.T) { t.Parallel(); skipsDeadEntries(t, "b") })
	t.Run("two lanes", func(t *testing.T) { t.Parallel(); skipsDeadEntries(t, "a", "b") })
}

func skipsDeadEntries(t *testing.T, tenants ...string) {
	b := setup(t)
	snapshot, err := b.db.Conn(t, "").BeginTx(b.ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := snapshot.Exec(b.ctx, `SELECT FROM leasehold.tool_operations`); err != nil {
		t.Fatal(err)
	}
	lanes, last := []string{}, make([]bool, len(tenants))
	for _, tenant := range tenants {
		b.backlog(tenant, 0, 100, keyed)
		b.claimTenants(100)
		lanes = append(lanes, "80000000"+tenant)
	}
	since := b.text(`SELECT clock_timestamp()::text`)
	b.backlog("b", 0, 1, keyed)

	entries := func(since string) (n int) {
		b.reads("dispatcher", "tool_operations", func(tx pgx.Tx) {
			count := func(sql string, args ...any) (n int) {
				if err := tx.QueryRow(b.ctx, sql, args...).Scan(&n); err != nil {
					t.Fatal(err)
				}
				return n
			}
			const read = `SELECT pg_stat_get_xact_tuples_returned('leasehold.tool_operations_lane_idx'::regclass)`
			before := count(read)
			if got := count(`SELECT count(*) FROM leasehold.claim_operations('x', '{pay}', '{10}', 1000, false,
			  $1, $2, array_fill($3::text::timestamptz, $1), $4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`, []int{len(lanes)}, lanes, since, last); got != 1 {
				t.Fatalf("claimed %d operations, want 1", got)
			}
			n = count(read) - before
		})
		return n
	}
	if bounded, all := entries(since), entries("epoch"); bounded > 5 || all < 100*len(lanes) {
		t.Errorf("read %d index entries with bounds and %d without", bounded, all)
	}
}

func TestBacklogOnOneResourceDoesNotDelayAnother(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("default", 0, 60, oneByAccount)
	other := b.running().onResource("pay", `"b"`)
	if got := b.claim("pay", 2, ttl); len(got) != 2 || got[1].Claim.OperationID != other[0].ID {
		t.Errorf("claimed %v, want one operation on each account", got)
	}
}

func TestOldestOperationOnAResourceGoesFirst(t *testing.T) {
	t.Parallel()
	b := setup(t)
	old := b.backlog("a", 5, 2, oneByAccount)
	b.backlog("b", -5, 1, oneByAccount)
	unlock := b.lockRows(old[0])
	if got := b.claimTenants(5); got != "" {
		t.Errorf("tenant %q overtook a locked operation", got)
	}
	unlock()
	if got := b.claim("pay", 5, ttl); len(got) != 1 || got[0].Claim.OperationID != old[0] {
		t.Errorf("claimed %v, want %s", got, old[0])
	}
}

func TestOperationNotificationNamesToolsAndFollowsAPark(t *testing.T) {
	t.Parallel()
	b := setup(t)
	hear := b.hearing(b.dispatcher, store.ChannelOperations)
	h := b.running()
	ops := h.onResource("pay", `"a"`, `"b"`)
	if got := hear(); !slices.Equal(got, []string{store.ToolHintName("pay")}) {
		t.Errorf("the notification names %v", got)
	}
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Operations = []protocol.OperationID{ops[0].ID} })
	hear()
}
