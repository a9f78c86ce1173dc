package store_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// queueCalls queues n calls of a tenant, one after another.
func (b *bundle) queueCalls(tenant string, priority, n int) (ids []protocol.OperationID) {
	for range n {
		ids = append(ids, b.backlog(tenant, priority, 1, keyed)...)
	}
	return ids
}

// claimsOnly offers slots, and requires that exactly the wanted calls are claimed.
func (b *bundle) claimsOnly(slots int, want ...protocol.OperationID) map[protocol.OperationID]store.ClaimedOperation {
	b.t.Helper()
	got := map[protocol.OperationID]store.ClaimedOperation{}
	for _, c := range b.claim("pay", slots, ttl) {
		if !slices.Contains(want, c.Claim.OperationID) {
			b.t.Fatalf("claimed %s, want %s", c.Claim.OperationID, want)
		}
		got[c.Claim.OperationID] = c
	}
	if len(got) != len(want) {
		b.t.Fatalf("claimed %d calls, want %d", len(got), len(want))
	}
	return got
}

func TestGoodCallsPassSuspectsUntilAnOldCallGetsAResponse(t *testing.T) {
	t.Parallel()
	for _, tenant := range []string{"", "a"} {
		b := setup(t)
		probe := func(want protocol.OperationID, status protocol.OperationStatus) {
			t.Helper()
			b.noError(dbquery.MarkSuspects(b.ctx, b.dispatcher, "pay", tenant))
			c := b.claimsOnly(5, want)[want]
			b.claimsOnly(5)
			b.finish(c, status)
		}
		old := b.queueCalls("a", 0, 9)
		probe(old[8], protocol.OperationUnknown)
		probe(old[0], protocol.OperationUnknown)
		probe(old[7], protocol.OperationUnknown)
		good := b.queueCalls("a", 5, 6) // less urgent
		probe(good[5], protocol.OperationSucceeded)
		b.claimsOnly(2, good[4], good[3])
		suspect := b.claimsOnly(2, old[1], good[2])[old[1]]
		b.claimsOnly(1, good[1])
		b.finish(suspect, protocol.OperationSucceeded)
		b.claimsOnly(3, old[2:5]...)
	}
}

func TestNewBadCallsDoNotKeepTheOldestFromAProbe(t *testing.T) {
	t.Parallel()
	b := setup(t)
	oldest := b.queueCalls("a", 0, 1)[0]
	b.noError(dbquery.MarkSuspects(b.ctx, b.reconciler, "pay", ""))
	for range 3 {
		bad := b.queueCalls("a", 0, 1)[0]
		b.finish(b.claimsOnly(1, bad)[bad], protocol.OperationUnknown)
	}
	b.queueCalls("a", 0, 1)
	b.claimsOnly(1, oldest)
}

func TestNewestProbeKeepsResourceOrderAndTenantPauses(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queueCalls("a", 0, 1)
	first := b.backlog("b", 0, 1, oneByAccount)[0]
	b.backlog("b", 0, 1, oneByAccount)
	b.queueCalls("paused", 0, 1)
	b.noError(b.dispatcher.PauseTenant(b.ctx, "pay", "paused", time.Hour, "429"))
	b.noError(dbquery.MarkSuspects(b.ctx, b.dispatcher, "pay", ""))
	b.claimsOnly(5, first)
}

func TestResponseToOneTenantReleasesNoBatchOfAnother(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.queueCalls("failing", 0, 5)
	good := b.queueCalls("recovered", 0, 3)
	for _, tenant := range []string{"", "failing", "recovered"} {
		b.noError(dbquery.MarkSuspects(b.ctx, b.dispatcher, "pay", tenant))
	}
	b.finish(b.claimsOnly(9, good[2])[good[2]], protocol.OperationSucceeded)
	b.claimsOnly(9, good[0], good[1])
	if probes := append(b.claim("pay", 9, ttl), b.claim("pay", 9, ttl)...); len(probes) != 1 {
		t.Errorf("%d calls of the failing tenant were claimed", len(probes))
	}
}

func TestRejectedProbeEndsThePauseOnlyIfTheServiceResponded(t *testing.T) {
	t.Parallel()
	for evidence, want := range map[string]int{`{"detail":"not sent"}`: 1, `{"answer":{"status":400}}`: 3} {
		b := setup(t)
		newest := b.queueCalls("a", 0, 4)[3]
		b.noError(dbquery.MarkSuspects(b.ctx, b.dispatcher, "pay", ""))
		rejected := result(b.claimsOnly(9, newest)[newest], protocol.OperationFailedFinal)
		rejected.Evidence = []byte(evidence)
		b.complete(rejected)
		if got := len(b.claim("pay", 9, ttl)); got != want {
			t.Errorf("after %s: claimed %d calls, want %d", evidence, got, want)
		}
	}
}
