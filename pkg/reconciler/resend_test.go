package reconciler_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

// lostGrant commits the first grant, loses its reply and fails the next call.
type lostGrant struct {
	*store.Store

	calls atomic.Int32
}

func (s *lostGrant) GrantResend(ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration) (protocol.Claim, error) {
	switch s.calls.Add(1) {
	case 1:
		_, err := s.Store.GrantResend(ctx, c, call, ttl)
		return protocol.Claim{}, errors.Join(err, protocol.ErrOutcomeUnknown)
	case 2:
		return protocol.Claim{}, errors.New("connection refused")
	}
	return s.Store.GrantResend(ctx, c, call, ttl)
}

func TestGrantIsRecoveredAfterLostReply(t *testing.T) {
	t.Parallel()
	b, c := setup(t), unkeyed()
	id := b.unknownOperation(t, "mail", c, tools.NotSent, false)
	ledgertest.Run(t, b.reconciler(t, fast(), &lostGrant{Store: b.Reconciler}, b.tool(t, "mail", c, 1, nil)))
	b.finalOrFlagged(id)
	if b.Status(id) != protocol.OperationSucceeded || b.remote.Arrivals(id) != 1 {
		t.Errorf("%s after %d requests", b.Status(id), b.remote.Arrivals(id))
	}
}

func TestForbiddenRequestIsResentWithBackoffAndFlagged(t *testing.T) {
	t.Parallel()
	b, c := setup(t), unkeyed()
	c.MaxRequestMS = time.Hour.Milliseconds()
	id := b.unknownOperation(t, "mail", c, tools.NotExecuted, false)
	b.respondWith(http.StatusForbidden)
	cfg := fast()
	cfg.RetryCap, cfg.ClaimTTL = cfg.RetryBase, time.Minute
	ledgertest.Run(t, b.reconciler(t, cfg, nil, b.tool(t, "mail", c, 1, nil)))
	b.finalOrFlagged(id)
	if n := b.Text(`SELECT count(*)::text FROM leasehold.tool_state`); n != "0" {
		t.Error("one request paused the tool")
	}
	b.remote.Change(func(f *lab.Tool) { f.Arrived = nil })
	b.awaitStatus(id, protocol.OperationSucceeded)
}

func TestReadOnlyOperationIsResentWithoutWaitingForEarlierAttempts(t *testing.T) {
	t.Parallel()
	b, c := setup(t), unkeyed()
	c.ReadOnly, c.MaxRequestMS = true, time.Hour.Milliseconds()
	id := b.unknownOperation(t, "lookup", c, tools.Unknown, false)
	b.respondWith(http.StatusServiceUnavailable)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "lookup", c, 1, nil)))
	b.Until("two resends", func() bool { return atLeast(b.Column(id, "attempts"), "3") })
	b.remote.Change(func(f *lab.Tool) { f.Arrived = nil })
	b.awaitStatus(id, protocol.OperationSucceeded)
	b.expectNoFinding(t, "resend-too-early")
}

func (b bundle) expectNoFinding(t *testing.T, codes ...string) {
	t.Helper()
	findings, err := b.Operator.Doctor(t.Context(), store.DoctorOptions{Groups: []store.DoctorGroup{store.DoctorLedger}})
	if err != nil || slices.ContainsFunc(findings, func(f store.Finding) bool { return slices.Contains(codes, f.Code) }) {
		t.Errorf("doctor: %+v, %v", findings, err)
	}
}

func TestReadOnlyOperationFailsOnceItsRunHasEnded(t *testing.T) {
	t.Parallel()
	b, c := setup(t), unkeyed()
	c.ReadOnly, c.MaxRequestMS = true, time.Hour.Milliseconds()
	id := b.unknownOperation(t, "lookup", c, tools.Unknown, false)
	b.Cancel(id)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "lookup", c, 1, nil)))
	b.finalOrFlagged(id)
	if b.Status(id) != protocol.OperationFailedFinal || b.remote.Arrivals(id) != 0 {
		t.Errorf("%s after %d requests", b.Status(id), b.remote.Arrivals(id))
	}
	b.expectNoFinding(t, "failure-without-fact")
}
