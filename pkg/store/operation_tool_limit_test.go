//go:build ci

package store_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type limitedClaim struct {
	ops   []store.ClaimedOperation
	limit store.ToolLimit
	retry time.Duration
}

// claimWithin claims up to n operations of "pay" as a new replica.
func (b *bundle) claimWithin(l store.FleetLimits, n int, d time.Duration) (c limitedClaim) {
	b.t.Helper()
	replica := b.open("dispatcher", nil)
	defer replica.Close()
	var err error
	c.ops, err = replica.ClaimOperations(b.ctx, store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{"pay": n}, TTL: d, Limits: map[string]store.FleetLimits{"pay": l},
		Limited: func(_ string, limit store.ToolLimit, retry time.Duration) { c.limit, c.retry = limit, retry },
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return c
}

// resendable returns the reconciler's claim on an operation of "pay" that was not sent.
func (b *bundle) resendable() store.Doubt {
	b.t.Helper()
	b.backlog("a", -1, 1, keyed)
	r := result(b.claim("pay", 1, time.Hour)[0], protocol.OperationUnknown)
	r.Basis = "not_sent"
	b.complete(r)
	doubts, err := b.reconciler.TakeDoubts(b.ctx, protocol.NewOwner(), map[string]int{"pay": 1}, time.Hour)
	if err != nil || len(doubts) != 1 {
		b.t.Fatalf("took %v: %v", doubts, err)
	}
	return doubts[0]
}

func TestFleetSlotsBoundAllReplicas(t *testing.T) {
	t.Parallel()
	b, limits := setup(t), store.FleetLimits{Slots: 3}
	b.backlog("a", 0, 10, keyed)
	first, second := b.claimWithin(limits, 2, time.Hour), b.claimWithin(limits, 5, time.Hour)
	if len(first.ops) != 2 || first.retry != 0 || len(second.ops) != 1 || second.limit != store.LimitFleetSlots || second.retry <= 0 {
		t.Fatalf("claimed %+v, then %+v", first, second)
	}
	b.complete(result(first.ops[0], protocol.OperationSucceeded))
	if got := b.claimWithin(limits, 5, time.Millisecond); len(got.ops) != 1 {
		t.Fatalf("claimed %d after one result", len(got.ops))
	}
	// That replica has crashed. Its slot is free when its claim expires.
	b.until("a claim of the freed slot", func() bool { return len(b.claimWithin(limits, 5, time.Hour).ops) == 1 })
	if got := b.claimWithin(limits, 5, time.Hour); len(got.ops) != 0 || got.limit != store.LimitFleetSlots {
		t.Errorf("claimed %+v at the limit", got)
	}
}

func TestFleetRateBoundsAllReplicas(t *testing.T) {
	t.Parallel()
	b, limits := setup(t), store.FleetLimits{PerSecond: 0.001, Burst: 3}
	b.backlog("a", 0, 20, keyed)
	for _, step := range []struct {
		elapsed     string
		asked, want int
	}{{"", 2, 2}, {"", 5, 1}, {"", 5, 0}, {"2000 s", 5, 2}, {"1 day", 5, 3}} {
		if step.elapsed != "" {
			b.plant(spot{}, `UPDATE leasehold.tool_usage SET counted_at = counted_at - interval '`+step.elapsed+`'`)
		}
		got := b.claimWithin(limits, step.asked, ttl)
		if len(got.ops) != step.want {
			t.Fatalf("%+v: claimed %d", step, len(got.ops))
		}
		if step.want < step.asked && (got.limit != store.LimitFleetRate || got.retry < 800*time.Second || got.retry > 1000*time.Second) {
			t.Errorf("%+v: limited by %q for %s", step, got.limit, got.retry)
		}
	}
}

func TestCrossingClaimsKeepTheFleetLimitWithoutWaiting(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("a", 0, 5, keyed)
	tx, err := b.db.Conn(t, "dispatcher").Begin(b.ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec(b.ctx, `SELECT FROM leasehold.claim_operations('x', '{pay}', '{2}', 60000, false,
	  '{}', '{}', '{}', '{}', '{2}', '{0}', '{1}', NULL, NULL, NULL, NULL, NULL)`); err != nil {
		t.Fatal(err)
	}
	if got := b.claimWithin(store.FleetLimits{Slots: 2}, 5, ttl); len(got.ops) != 0 || got.retry <= 0 {
		t.Errorf("claimed %+v beside an uncommitted claim", got)
	}
}

func TestResendsShareTheFleetSlots(t *testing.T) {
	t.Parallel()
	b, limits := setup(t), store.FleetLimits{Slots: 1}
	doubt, call := b.resendable(), protocol.NewCallID()
	b.backlog("a", 0, 5, keyed)
	sent := b.claimWithin(limits, 5, time.Hour)
	if _, err := b.reconciler.GrantLimitedResend(b.ctx, doubt.Claim, call, time.Hour, limits); !errors.Is(err, store.ErrFleetLimit) {
		t.Fatalf("resend at the limit: %v", err)
	}
	b.complete(result(sent.ops[0], protocol.OperationSucceeded))
	// The reservation lasts one second, so it is renewed in the claim's own statement.
	if got := b.text(`WITH renewed AS (UPDATE leasehold.tool_usage SET reserved_until = clock_timestamp() + interval '1 s'
	  WHERE reserved_until IS NOT NULL RETURNING tool_name)
	  SELECT f.room::text FROM renewed r, leasehold.fleet_room(r.tool_name, 1, 0, 1, false) f`); got != "0" {
		t.Errorf("claims have room for %s while a resend waits", got)
	}
	var granted protocol.Claim
	for range 2 { // the second call repeats the first after a lost reply
		var err error
		if granted, err = b.reconciler.GrantLimitedResend(b.ctx, doubt.Claim, call, time.Hour, limits); err != nil {
			t.Fatal(err)
		}
	}
	if got := b.claimWithin(limits, 5, ttl); len(got.ops) != 0 {
		t.Fatalf("claimed %d during a resend", len(got.ops))
	}
	b.resolve(doubt, granted, protocol.OperationSucceeded, "retry", "succeeded")
	if got := b.claimWithin(limits, 5, ttl); len(got.ops) != 1 {
		t.Errorf("claimed %d after the resend", len(got.ops))
	}
}

func TestResendsShareTheFleetRate(t *testing.T) {
	t.Parallel()
	b, limits := setup(t), store.FleetLimits{PerSecond: 0.001, Burst: 1}
	for i, want := range []error{nil, store.ErrFleetLimit} {
		if _, err := b.reconciler.GrantLimitedResend(b.ctx, b.resendable().Claim, protocol.NewCallID(), ttl, limits); !errors.Is(err, want) {
			t.Errorf("resend %d: %v, want %v", i, err, want)
		}
	}
}

func TestBottlenecksListOnlyToolsWithWaitingOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("a", 0, 1, keyed)
	if err := b.dispatcher.ReportBottlenecks(b.ctx, map[string]store.ToolLimit{"pay": store.LimitSlots, "idle": store.LimitRate}, time.Hour); err != nil {
		t.Fatal(err)
	}
	if got, err := dbquery.Bottlenecks(b.ctx, b.operator.Pool()); err != nil || !slices.Equal(got, []dbquery.Bottleneck{{Tool: "pay", Limit: string(store.LimitSlots)}}) {
		t.Errorf("got %v, %v", got, err)
	}
}
