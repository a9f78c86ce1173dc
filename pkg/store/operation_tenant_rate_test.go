//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// twoPerTenant is so slow that only passTokens refills a bucket.
var twoPerTenant = store.FleetLimits{TenantPerSecond: 0.001, TenantBurst: 2}

// passTokens lets the time of n tokens pass.
func (b *bundle) passTokens(n int) {
	b.t.Helper()
	b.asSuperuser(fmt.Sprintf(`UPDATE leasehold.tenant_usage SET counted_at = counted_at - '%[1]d s'::interval, due_at = due_at - '%[1]d s'::interval`, 1000*n))
}

// claimRated claims as one dispatcher does: it remembers its lanes, and asks again if it is told to do so at once.
func (b *bundle) claimRated(slots int) (claimed []store.ClaimedOperation) {
	b.t.Helper()
	for again := true; again && len(claimed) < slots; {
		again = false
		more, err := b.dispatcher.ClaimOperations(b.ctx, store.ClaimRequest{
			Owner: protocol.NewOwner(), Slots: map[string]int{"pay": slots - len(claimed)}, TTL: time.Hour,
			Limits:  map[string]store.FleetLimits{"pay": twoPerTenant},
			Limited: func(_ string, _ store.ToolLimit, retry time.Duration) { again = retry <= time.Millisecond },
		})
		b.noError(err)
		claimed = append(claimed, more...)
	}
	return claimed
}

func (b *bundle) wantRated(slots int, want ...protocol.OperationID) []store.ClaimedOperation {
	b.t.Helper()
	var got []protocol.OperationID
	claimed := b.claimRated(slots)
	for _, c := range claimed {
		got = append(got, c.Claim.OperationID)
	}
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		b.t.Fatalf("claimed %s, want %s", got, want)
	}
	return claimed
}

func TestTenantRateKeepsTheOrderAndDelaysNoOtherTenant(t *testing.T) {
	t.Parallel()
	b := setup(t)
	usual := b.queueCalls("a", 0, 6)
	b.wantRated(1, usual[0])
	b.wantRated(5, usual[1]) // the fast path
	urgent, other := b.queueCalls("a", -1, 2), b.queueCalls("b", 9, 1)
	b.wantRated(1, other[0])
	b.passTokens(1)
	b.wantRated(5, urgent[0])
	b.passTokens(9)
	b.wantRated(5, urgent[1], usual[2])
	if got := b.claimWithin(twoPerTenant, 5, ttl); got.limit != store.LimitTenantRate || got.retry < 800*time.Second || got.retry > 1001*time.Second {
		t.Errorf("limited by %q for %s", got.limit, got.retry)
	}
	if got := b.text(`SELECT count(*)::text FROM leasehold.held_operations(ARRAY[$1])`, string(usual[3])); got != "1" {
		t.Error("a run keeps its worker's slot while its call is throttled")
	}
	b.claimsOnly(5, usual[3:]...) // the setting is removed
	b.claimsOnly(5)
	if got := b.text(`SELECT count(*)::text FROM leasehold.tenant_usage`); got != "0" {
		t.Errorf("%s buckets remain", got)
	}
}

// The autoscalers and the alert LeaseholdOperationsWait read these figures.
func TestThrottledCallsAreNoDemandForDispatchers(t *testing.T) {
	t.Parallel()
	b := setup(t)
	expect := func(prepared, throttled int64, oldest time.Duration) {
		t.Helper()
		s := b.stats()
		if s.PreparedByTool["pay"] != prepared || s.ThrottledByTool["pay"] != throttled || s.OldestPrepared.Truncate(500*time.Second) != oldest {
			t.Errorf("%d prepared, the oldest for %s, and %d throttled; want %d, %s and %d",
				s.PreparedByTool["pay"], s.OldestPrepared, s.ThrottledByTool["pay"], prepared, oldest, throttled)
		}
	}
	calls := b.queueCalls("a", 0, 10)
	b.asSuperuser(`UPDATE leasehold.tool_operations SET updated_at = updated_at - interval '10000 s'`)
	expect(10, 0, 10000*time.Second)
	b.wantRated(5, calls[:2]...)
	expect(0, 8, 0)
	other := b.queueCalls("b", 0, 1)
	expect(1, 8, 0)
	if o, err := b.operator.BrowseOverview(b.ctx); err != nil || o.Prepared != 9 {
		t.Errorf("the overview has %d prepared operations, %v", o.Prepared, err)
	}
	b.wantRated(5, other...)

	// Only a claim ends the throttling. Without a dispatcher, the next call has waited since its token arrived.
	b.passTokens(2)
	expect(1, 7, 1000*time.Second)
	b.wantRated(5, calls[2:4]...)
	expect(0, 6, 0)
}

func TestProbesObeyTheTenantRate(t *testing.T) {
	t.Parallel()
	for _, suspects := range []string{"", "a"} {
		b := setup(t)
		calls := b.queueCalls("a", 0, 5)
		b.wantRated(5, calls[:2]...)
		b.noError(dbquery.MarkSuspects(b.ctx, b.dispatcher, "pay", suspects))
		newest := b.queueCalls("a", 0, 1)[0]
		b.wantRated(5)
		b.passTokens(1)
		b.wantRated(5, newest)
	}
}

func TestResendGetsItsTenantsNextToken(t *testing.T) {
	t.Parallel()
	b := setup(t)
	doubt := b.resendable()
	resend := func() error {
		_, err := b.reconciler.GrantLimitedResend(b.ctx, doubt.Claim, protocol.NewCallID(), ttl, twoPerTenant)
		return err
	}
	calls := b.queueCalls("a", 0, 4)
	b.wantRated(5, calls[:2]...)
	if err := resend(); !errors.Is(err, store.ErrFleetLimit) {
		t.Fatalf("a resend without a token: %v", err)
	}
	b.passTokens(1)
	b.wantRated(5)
	b.noError(resend())
	b.passTokens(1)
	b.wantRated(5, calls[2])
}

func TestThrottledCallsPassThoseOfABusyResource(t *testing.T) {
	t.Parallel()
	b := setup(t)
	onResource, free := b.backlog("a", 0, 5, oneByAccount), b.queueCalls("a", 0, 2)
	b.wantRated(5, onResource[0], free[0])
	b.passTokens(1)
	b.wantRated(5, free[1])
}

func TestThrottledCallOutlastsAHoldAndAClockJump(t *testing.T) {
	t.Parallel()
	b := setup(t)
	calls := b.queueCalls("a", 0, 4)
	b.wantRated(5, calls[:2]...)
	b.asSuperuser(fmt.Sprintf(`SELECT leasehold.add_hold('%s', 'approval')`, calls[2]))
	b.passTokens(-9)
	b.wantRated(5, calls[3])
	b.passTokens(9)
	b.wantRated(5) // deletes the bucket
	b.asSuperuser(fmt.Sprintf(`SELECT leasehold.lift_holds('%s', '{approval}', now())`, calls[2]))
	b.wantRated(5, calls[2])
}

func TestGeneratedCallsAreAllClaimedWithinTheirTenantsRate(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		b, random := setup(t), rand.New(rand.NewPCG(seed, 0))
		spent, unsent := map[string]int{}, 0
		var onResource []protocol.OperationID
		for round := 0; round < 30 || unsent > 0; round++ {
			if round > 500 {
				t.Fatalf("seed %d: %d calls are never claimed", seed, unsent)
			}
			if round < 30 {
				capabilities := []string{keyed, keyed, oneByAccount}[random.IntN(3)]
				ids := b.backlog(string("aabc"[random.IntN(4)]), random.IntN(2), 1+random.IntN(3), capabilities)
				unsent += len(ids)
				if capabilities == oneByAccount {
					onResource = append(onResource, ids...)
				}
			}
			if random.IntN(10) == 0 {
				b.noError(dbquery.MarkSuspects(b.ctx, b.dispatcher, "pay", []string{"", "a"}[random.IntN(2)]))
			}
			if random.IntN(2) == 0 {
				b.passTokens(1)
				for tenant, n := range spent {
					spent[tenant] = max(n-1, 0)
				}
			}
			for _, c := range b.claimRated(1 + random.IntN(4)) {
				id := c.Claim.OperationID
				tenant, _, _ := strings.Cut(string(id), "/")
				spent[tenant]++
				if spent[tenant] > twoPerTenant.TenantBurst || slices.Index(onResource, id) > 0 {
					t.Fatalf("seed %d, round %d: %s exceeds its rate or overtakes on its resource: %v", seed, round, id, spent)
				}
				onResource = slices.DeleteFunc(onResource, func(other protocol.OperationID) bool { return other == id })
				unsent--
				b.finish(c, protocol.OperationSucceeded)
			}
		}
	}
}

func TestClaimDoesNotReadThrottledTenants(t *testing.T) {
	t.Parallel()
	wantGrowth(t, 100, 2, func(size int) int {
		b := setup(t)
		for i := range size {
			b.backlog(fmt.Sprint("t", i), 0, 3, keyed)
		}
		for claimed := 0; claimed < 2*size; {
			claimed += len(b.claimRated(100))
		}
		b.backlog("t5-new", 0, 1, keyed)
		b.buffers("SELECT") // waits for older transactions, which would keep the vacuum from removing dead index entries
		b.asSuperuser(`VACUUM leasehold.tool_operations, leasehold.tenant_usage`)
		return b.buffers(`SELECT 1 / count(operation_id) FROM leasehold.claim_operations(gen_random_uuid()::text, '{pay}', '{20}', 60000, false,
		  '{0}', '{}', '{}', '{}', '{0}', '{0}', '{1}', NULL, '{0.001}', '{2}', NULL, NULL)`)
	})
}
