package reconciler

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// fleetRetry is the delay between requests for a resend that a fleet-wide limit has refused. After a refusal the
// database reserves capacity for the resend for one second, so the delay must be well below that.
const fleetRetry = 100 * time.Millisecond

// grantResend requests a grant for a resend within the tool's fleet-wide limits. If a limit refuses the request, it
// retries for a short time. The send deadline counts from *granted. Each retry first moves *granted forward to the
// start of the refused request, so that the retries do not use up the time for sending.
func (r *Reconciler) grantResend(ctx context.Context, rd round, granted *protocol.Instant) (protocol.Claim, *refusal) {
	const what = "sending again"
	limits, limited := r.fleet[rd.op.Tool]
	if !limited {
		return r.grant(ctx, rd, what, r.store.GrantResend)
	}
	// Retries must end before the call times out, which would leave the outcome unknown.
	retryFor := min(r.cfg.StoreTimeout/2, r.cfg.ClaimTTL/4)
	if limits.TenantPerSecond == 0 {
		return r.grant(ctx, rd, what, r.limitedGrant(limits, retryFor, granted))
	}
	// A resend occupies a reconciler slot while it waits for its tenant's rate limit. To leave slots for other tenants,
	// one tenant's resends may wait in only a quarter of the tool's slots. Further ones try once, and back off if refused.
	parts, _ := protocol.ParseOperationID(rd.op.Claim.OperationID) // the ledger has no invalid ids
	queue := tenantQueue{rd.op.Tool, parts.Tenant}
	if !r.waiting.enter(queue, max(1, rd.tool.Slots/4)) {
		return r.grant(ctx, rd, what, r.limitedGrant(limits, 0, granted))
	}
	defer r.waiting.leave(queue)
	claim, refused := r.grant(ctx, rd, what, r.limitedGrant(limits, retryFor, granted))
	// Retry while the database still reserves the next token of the tenant's rate limit for this resend.
	if refused != nil && refused.limited {
		refused.conclusion.NextAttempt = min(refused.conclusion.NextAttempt, max(fleetRetry, time.Duration(float64(time.Second)/limits.TenantPerSecond)))
	}
	return claim, refused
}

func (r *Reconciler) limitedGrant(limits store.FleetLimits, retryFor time.Duration, granted *protocol.Instant) grantFunc {
	return func(ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration) (protocol.Claim, error) {
		for began := protocol.Now(); ; loops.Sleep(ctx, backoff.Spread(fleetRetry)) {
			requested := protocol.Now()
			claim, err := r.store.GrantLimitedResend(ctx, c, call, ttl, limits)
			if !errors.Is(err, store.ErrFleetLimit) || began.Elapsed() >= retryFor {
				return claim, err
			}
			*granted = requested
		}
	}
}

type tenantQueue struct{ tool, tenant string }

// tenantWaits counts, by tool and tenant, the resends that may be waiting for the tenant's rate limit.
type tenantWaits struct {
	mu     sync.Mutex // guards counts
	counts map[tenantQueue]int
}

// enter counts a resend, unless the queue has limit already.
func (w *tenantWaits) enter(q tenantQueue, limit int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.counts[q] >= limit {
		return false
	}
	if w.counts == nil {
		w.counts = map[tenantQueue]int{}
	}
	w.counts[q]++
	return true
}

func (w *tenantWaits) leave(q tenantQueue) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[q]--
	if w.counts[q] == 0 {
		delete(w.counts, q)
	}
}
