package dispatcher_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// lostClaim commits the first claim and loses its reply once the outage has begun.
type lostClaim struct {
	*store.Store

	outage          chan struct{}
	calls, failures atomic.Int32
}

func (s *lostClaim) ClaimOperations(ctx context.Context, r store.ClaimRequest) ([]store.ClaimedOperation, error) {
	claimed, err := s.Store.ClaimOperations(ctx, r)
	if s.calls.Add(1) == 1 {
		select {
		case <-s.outage:
		case <-ctx.Done():
		}
		return nil, errors.Join(err, protocol.ErrOutcomeUnknown)
	}
	if err != nil {
		s.failures.Add(1)
	}
	return claimed, err
}

func TestClaimIsRecoveredAfterLostReplyAndOutage(t *testing.T) {
	t.Parallel()
	b := setup(t)
	ids := b.Plan("mail", unkeyed(), slices.Repeat([]string{`{}`}, 20)...)
	st := &lostClaim{Store: b.Dispatcher, outage: make(chan struct{})}
	ledgertest.Run(t, b.dispatcher(t, fast(), st, b.tool(t, "mail", unkeyed(), 16, nil)))
	b.Until("the claim", func() bool { return st.calls.Load() > 0 })
	restore := b.CutOff()
	close(st.outage)
	b.Until("two failed calls", func() bool { return st.failures.Load() >= 2 })
	restore()
	for _, id := range ids {
		b.Until("every result", func() bool { return b.Status(id) == protocol.OperationSucceeded })
		if n := b.remote.Arrivals(id); n != 1 {
			t.Errorf("%s was sent %d times", id, n)
		}
	}
}

func TestClaimingResumesWhenTheBacklogHasRoom(t *testing.T) {
	t.Parallel()
	b, cfg := setup(t), fast()
	cfg.Poll, cfg.BacklogBytes = time.Hour, 1
	ids := b.Plan("pay", keyed(), `{"n":1}`, `{"n":2}`, `{"n":3}`, `{"n":4}`, `{"n":5}`, `{"n":6}`)
	ledgertest.Run(t, b.dispatcher(t, cfg, nil, b.tool(t, "pay", keyed(), 1, nil)))
	for _, id := range ids {
		b.Until("every result", func() bool { return b.Status(id) == protocol.OperationSucceeded })
	}
}
