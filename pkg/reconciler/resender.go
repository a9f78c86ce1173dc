package reconciler

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// resend sends the operation once more, under its own id, if the database
// grants it.
func (r *Reconciler) resend(ctx context.Context, q inquiry, step tools.Step, request tools.Request) (conclusion, bool) {
	granted, ask := protocol.Now(), r.store.GrantResend
	if limits, ok := r.fleet[q.doubt.Tool]; ok {
		ask = r.askWithin(limits, &granted)
	}
	claim, refused := r.grant(ctx, q, "sending again", ask)
	if refused != nil {
		refused.conclusion.Attention = step.Attention
		return refused.conclusion, refused.ours
	}
	q.doubt.Claim = claim
	request.Attempt = q.doubt.Attempt + 1
	began := time.Now()
	v := r.approach(ctx, "resend", q, request, r.deadline(granted), sending.Call)
	r.hooks.Resent(q.doubt.Tool, string(v.Kind), v.Took, tracing.Kept(ctx))
	left := r.pauser.Observe(ctx, q.doubt.Tool, v, began)
	r.log.InfoContext(ctx, "operation was sent again",
		"operation_id", claim.OperationID, "run_id", q.doubt.RunID, "owner", claim.Owner, "revision", claim.Revision,
		"tool", q.doubt.Tool, "attempt", request.Attempt, "kind", v.Kind, "detail", v.Detail)

	// A rejection is proposed as a failure. If it does not cover the earlier
	// attempts, the database refuses it and settled records it as evidence.
	c := q.resent(v, max(left, r.backoff(q)))
	if !c.Status.Final() && c.Attention == "" {
		c.Attention = step.Attention
	}
	return c, true
}

// askForGrant is a store method that grants a resend or a cancellation.
type askForGrant = func(context.Context, protocol.Claim, protocol.CallID, time.Duration) (protocol.Claim, error)

// fleetRetry must be well below the second for which a refusal reserves room.
const fleetRetry = 100 * time.Millisecond

// askWithin asks for a resend within fleet-wide limits. While they leave no room, it asks
// again for a short time. Each refusal proves that the grant begins later, and moves granted.
func (r *Reconciler) askWithin(limits store.FleetLimits, granted *protocol.Instant) askForGrant {
	// It ends before the call times out, which would leave the outcome unknown.
	patience := min(r.cfg.StoreTimeout/2, r.cfg.ClaimTTL/4)
	return func(ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration) (protocol.Claim, error) {
		for began := protocol.Now(); ; sending.Sleep(ctx, backoff.Spread(fleetRetry)) {
			asked := protocol.Now()
			claim, err := r.store.limiter.GrantLimitedResend(ctx, c, call, ttl, limits)
			if !errors.Is(err, store.ErrFleetLimit) || began.Elapsed() >= patience {
				return claim, err
			}
			*granted = asked
		}
	}
}

// refusal is how a round ends whose grant was not given. ours is false if the
// doubt is in other hands: then there is nothing to write.
type refusal struct {
	conclusion conclusion
	ours       bool
}

// grant asks the database for the right to approach the tool once more.
func (r *Reconciler) grant(
	ctx context.Context, q inquiry, what string, ask askForGrant,
) (protocol.Claim, *refusal) {
	// The database recognises a repeated call by its id.
	id := protocol.NewCallID()
	claim, err := sending.Confirm(ctx, r.cfg.ClaimTTL, func(bool) (protocol.Claim, error) {
		call, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
		defer stop()
		return ask(call, q.doubt.Claim, id, r.cfg.ClaimTTL)
	})
	switch {
	case errors.Is(err, protocol.ErrClaimLost):
		r.log.InfoContext(ctx, "reconciliation claim was lost",
			"operation_id", q.doubt.Claim.OperationID, "owner", q.doubt.Claim.Owner)
		return claim, &refusal{}
	case err != nil:
		// Not granted, or not known to be: either way nothing may be sent.
		r.hooks.Refused(q.doubt.Tool)
		r.log.InfoContext(ctx, "resend authorization was refused",
			"operation_id", q.doubt.Claim.OperationID, "owner", q.doubt.Claim.Owner, "asked", what, "error", err)
		return claim, &refusal{conclusion: q.notGranted(what, err, r.backoff(q)), ours: true}
	}
	return claim, nil
}
