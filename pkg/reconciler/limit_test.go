package reconciler_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// countedCalls counts the tools that are named in claims, and the resends that a limit refused.
type countedCalls struct {
	*store.Store

	named, limited atomic.Int64
}

func (s *countedCalls) TakeDoubts(ctx context.Context, o protocol.Owner, slots map[string]int, ttl time.Duration) ([]store.Doubt, error) {
	defer s.named.Add(int64(len(slots)))
	return s.Store.TakeDoubts(ctx, o, slots, ttl)
}

func (s *countedCalls) GrantLimitedResend(
	ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration, l store.FleetLimits,
) (protocol.Claim, error) {
	c, err := s.Store.GrantLimitedResend(ctx, c, call, ttl, l)
	if errors.Is(err, store.ErrFleetLimit) {
		s.limited.Add(1)
	}
	return c, err
}

func TestPollClaimsOnlyForToolsWithDueOperations(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	st, list := &countedCalls{Store: b.Reconciler}, slices.Repeat([]tools.Tool{b.tool(t, "pay", c, 4, nil)}, 1000)
	for i := range list {
		list[i].Name = fmt.Sprint("tool", i)
	}
	ledgertest.Run(t, b.reconciler(t, fast(), st, list...))
	b.Until("the first pass over all tools", func() bool { return st.named.Load() >= 1000 })
	b.awaitStatus(b.unknownOperation(t, "tool999", c, tools.NotSent, false), protocol.OperationSucceeded)
	if n := st.named.Load() - 1000; n > 20 {
		t.Errorf("asked for %d tools", n)
	}
}

func TestResendWaitsForAFleetSlot(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	id := b.unknownOperation(t, "pay", c, tools.NotSent, false)
	b.Plan("pay", c, `{}`)
	held := b.claim(t, "pay", time.Hour)
	st, tool := &countedCalls{Store: b.Reconciler}, b.tool(t, "pay", c, 4, nil)
	tool.Fleet.Slots = 1
	ledgertest.Run(t, b.reconciler(t, fast(), st, tool))
	b.Until("two refusals", func() bool { return st.limited.Load() >= 2 })
	if n := b.remote.Arrivals(id); n != 0 {
		t.Errorf("%d resends without a free slot", n)
	}
	if _, err := b.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: held.Claim, Call: protocol.NewCallID(), Digest: held.Digest, Status: protocol.OperationSucceeded, Basis: "succeeded",
	}}); err != nil {
		t.Fatal(err)
	}
	b.awaitStatus(id, protocol.OperationSucceeded)
}

func TestThrottledResendsNeedNoOperator(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	for range 5 {
		b.unknownOperation(t, "pay", c, tools.Unknown, false)
	}
	b.Exec(`UPDATE leasehold.tool_operations SET rounds = $1`, tools.RoundsBeforePerson)
	tool := b.tool(t, "pay", c, 4, nil)
	tool.Fleet.TenantRate = tools.Rate{PerSecond: 0.001}
	ledgertest.Run(t, b.reconciler(t, fast(), b.Reconciler, tool))
	b.Until("a refusal of each resend but the first", func() bool {
		return b.Text(`SELECT count(DISTINCT operation_id)::text FROM leasehold.operation_journal WHERE evidence::text LIKE '%fleet.tenant_rate%'`) == "4"
	})
	if got := b.Text(`SELECT count(attention) || ' ' || sum(attempts) FROM leasehold.tool_operations`); got != "0 6" {
		t.Errorf("decisions and attempts: %s", got)
	}
}
