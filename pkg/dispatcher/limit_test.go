//go:build ci

package dispatcher_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

func TestCallsOnOneResourceRunBackToBack(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	c.ResourceKey = "/account"
	ids := b.Plan("pay", c, slices.Repeat([]string{`{"account":"a"}`}, 10)...)
	ledgertest.Run(t, b.dispatcher(t, neverPolls(), nil, b.tool(t, "pay", keyed(), 4, nil)))
	b.allSucceed(ids)
}

// A wrapped store gets results and claims in separate calls.
func TestResultStoredWithoutAClaimTriggersTheNextCallOnItsResource(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	c.ResourceKey = "/account"
	ids := b.Plan("pay", c, slices.Repeat([]string{`{"account":"a"}`}, 10)...)
	wrapped := struct{ *store.Store }{b.Dispatcher}
	ledgertest.Run(t, b.dispatcher(t, neverPolls(), wrapped, b.tool(t, "pay", keyed(), 4, nil)))
	b.allSucceed(ids)
}

// countedClaims counts the tools that are named in claims.
type countedClaims struct {
	*store.Store

	named     atomic.Int64
	listening atomic.Bool
}

func (s *countedClaims) ClaimOperations(ctx context.Context, r store.ClaimRequest) ([]store.ClaimedOperation, error) {
	defer s.named.Add(int64(len(r.Slots)))
	return s.Store.ClaimOperations(ctx, r)
}

func (s *countedClaims) Listen(ctx context.Context, channel string, f func(store.Hint)) error {
	return s.Store.Listen(ctx, channel, func(h store.Hint) {
		f(h)
		s.listening.Store(true)
	})
}

func TestNotificationClaimsOnlyForItsTool(t *testing.T) {
	t.Parallel()
	b := setup(t)
	st, list := &countedClaims{Store: b.Dispatcher}, slices.Repeat([]tools.Tool{b.tool(t, "pay", keyed(), 4, nil)}, 1000)
	for i := range list {
		list[i].Name = fmt.Sprint("tool", i)
	}
	ledgertest.Run(t, b.dispatcher(t, neverPolls(), st, list...))
	b.Until("the first pass over all tools", func() bool { return st.named.Load() >= 1000 && st.listening.Load() })
	b.allSucceed(b.Plan("tool999", keyed(), `{}`))
	if n := st.named.Load() - 1000; n > 3 {
		t.Errorf("asked for %d tools", n)
	}
}

func TestFleetSlotsHoldAcrossDispatchersAndAreReported(t *testing.T) {
	t.Parallel()
	b := setup(t)
	tool := b.tool(t, "pay", keyed(), 10, nil)
	tool.Fleet.Slots = 2
	// Two claims of another dispatcher use up the fleet's slots.
	ids := b.Plan("pay", keyed(), slices.Repeat([]string{`{}`}, 12)...)
	held, err := b.Dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{"pay": 2}, TTL: time.Hour,
	})
	if err != nil {
		t.Fatal(err)
	}
	var calls atomic.Int32
	b.remote.Change(func(f *lab.Tool) { f.Arrived = func(*lab.Arrival) { calls.Add(1) } })
	for range 3 {
		ledgertest.Run(t, b.dispatcher(t, fast(), b.small(), tool))
	}
	b.Until("the report of the bottleneck", func() bool {
		got, err := dbquery.Bottlenecks(t.Context(), b.Operator.Pool())
		return err == nil && slices.Equal(got, []dbquery.Bottleneck{{Tool: "pay", Limit: string(store.LimitFleetSlots)}})
	})
	if n := calls.Load(); n != 0 {
		t.Errorf("%d calls were made without a free slot", n)
	}
	if _, err := b.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: held[0].Claim, Call: protocol.NewCallID(), Digest: held[0].Digest, Status: protocol.OperationSucceeded, Basis: "succeeded",
	}}); err != nil {
		t.Fatal(err)
	}
	b.allSucceed(slices.DeleteFunc(ids, func(id protocol.OperationID) bool { return id == held[1].Claim.OperationID }))
	if n := b.remote.Peak(); n > 1 {
		t.Errorf("%d calls shared one free slot", n)
	}
}

func TestClaimingResumesWhenFleetRateAllows(t *testing.T) {
	t.Parallel()
	b := setup(t)
	tool := b.tool(t, "pay", keyed(), 10, nil)
	tool.Fleet.Rate = tools.Rate{PerSecond: 50, Burst: 1}
	ids := b.Plan("pay", keyed(), slices.Repeat([]string{`{}`}, 8)...)
	ledgertest.Run(t, b.dispatcher(t, neverPolls(), nil, tool))
	b.allSucceed(ids)
	if n := b.Text(`SELECT count(DISTINCT first_send_at)::text FROM leasehold.tool_operations`); n != "8" {
		t.Errorf("8 calls with a burst of 1 were taken in %s claims", n)
	}
}
