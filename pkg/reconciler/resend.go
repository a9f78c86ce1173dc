package reconciler

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/durations"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// resend sends the operation again with the same id, if the database grants it.
func (r *Reconciler) resend(ctx context.Context, rd round, step tools.Step, request tools.Request) (conclusion, bool) {
	r.stagger(ctx, rd)
	inOutage := r.isLastReadInOutage(ctx, rd)
	granted := protocol.Now()
	claim, refused := r.grantResend(ctx, rd, &granted)
	if refused != nil {
		if !refused.limited { // waiting for a limit needs no operator
			refused.conclusion.Attention = step.Attention
		}
		return refused.conclusion, refused.claimHeld
	}
	rd.op.Claim = claim
	request.Attempt, request.NoneExecuted = rd.op.Attempt+1, rd.op.NoneExecuted
	began := time.Now()
	v := r.callTool(ctx, "resend", rd, request, r.grantDeadline(rd, granted), r.caller(ctx, rd))
	if v.Advanced { // the renewal has reset the rounds, and taken the call out of the inbox
		rd.op.Rounds, step.Attention = 1, ""
	}
	r.hooks.Resent(rd.group, string(v.Kind), v.Took, tracing.Kept(ctx))
	left := r.pauser.Observe(ctx, rd.group, v, began)
	if v.Kind == tools.Succeeded || v.Kind == tools.InProgress {
		r.endProbing(ctx, claim)
	}
	if !inOutage {
		v = sending.RejectExhaustedRead(ctx, r.store, r.cfg.StoreTimeout, rd.tool, claim.OperationID, v)
	}
	r.log.InfoContext(ctx, "operation was sent again",
		"operation_id", claim.OperationID, "run_id", rd.op.RunID, "owner", claim.Owner, "revision", claim.Revision,
		"tool", rd.op.Tool, "attempt", request.Attempt, "kind", v.Kind, "detail", v.Detail)

	c := rd.resent(v, max(left, r.resendDelay(rd, v)))
	if toolcall.IsResumable(rd.tool) && !v.Advanced {
		c.Evidence = withRounds(c.Evidence, rd.op.Rounds)
	}
	if !c.Status.Final() && c.Attention == "" {
		c.Attention = step.Attention
	}
	if v.AwaitsFix {
		c.Attention = attentionReadBug
	}
	return c, true
}

// endProbing tells the dispatchers that a tool has accepted a resend. If that fails, their own probes find it out.
func (r *Reconciler) endProbing(ctx context.Context, grant protocol.Claim) {
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	if err := dbquery.EndProbing(ctx, r.store, grant); err != nil {
		r.log.InfoContext(ctx, "failed to end the probing of a tool", "operation_id", grant.OperationID, "error", err)
	}
}

// grantFunc is a store method that grants a resend or a cancellation.
type grantFunc = func(context.Context, protocol.Claim, protocol.CallID, time.Duration) (protocol.Claim, error)

// refusal says how a round ends when its grant was refused or is unconfirmed. If claimHeld is false, the claim was lost
// and there is no conclusion to store.
type refusal struct {
	conclusion conclusion
	claimHeld  bool
	// limited reports that a fleet-wide limit left no room.
	limited bool
}

// grant requests the database's permission for a resend or cancellation.
func (r *Reconciler) grant(
	ctx context.Context, rd round, what string, requestGrant grantFunc,
) (protocol.Claim, *refusal) {
	// The database recognises a repeated call by its id.
	id := protocol.NewCallID()
	claim, err := sending.Confirm(ctx, r.cfg.ClaimTTL, func(bool) (protocol.Claim, error) {
		call, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
		defer stop()
		return requestGrant(call, rd.op.Claim, id, toolcall.ClaimLength(rd.tool, r.cfg.ClaimTTL, r.cfg.Margin))
	})
	switch {
	case errors.Is(err, protocol.ErrClaimLost):
		r.log.InfoContext(ctx, "reconciliation claim was lost",
			"operation_id", rd.op.Claim.OperationID, "owner", rd.op.Claim.Owner)
		return claim, &refusal{}
	case err != nil:
		// The grant was refused or is unconfirmed. In both cases nothing may be sent.
		r.hooks.Refused(rd.group)
		r.log.InfoContext(ctx, "resend authorization was refused",
			"operation_id", rd.op.Claim.OperationID, "owner", rd.op.Claim.Owner, "asked", what, "error", err)
		return claim, &refusal{conclusion: rd.notGranted(what, err, r.backoff(rd)), claimHeld: true, limited: errors.Is(err, store.ErrFleetLimit)}
	}
	return claim, nil
}

// warnOfShortRetentions logs the tools whose service forgets an idempotency key before a call with a lost response can be
// resent.
func (r *Reconciler) warnOfShortRetentions() {
	for _, name := range r.tools.Names() {
		tool, _ := r.tools.Get(name)
		c := tool.Capabilities
		// A resend can start only after the first claim has expired and max_request has passed. The service must then
		// remember the idempotency key until the resend's grant ends. A grant lasts as long as a claim.
		needs := durations.Sum(2*toolcall.ClaimLength(tool, r.cfg.ClaimTTL, r.cfg.Margin), c.MaxRequest())
		if allowed := tools.Legal(c).Resend; c.Class == tools.ClassIdempotencyKey && c.RetentionMS > 0 && allowed <= needs {
			r.log.Warn("a tool's retention leaves no time for a resend, so a lost response can need an operator",
				"tool", name, "retention", c.Retention().String(), "max_request", c.MaxRequest().String(),
				"resend_allowed_for", allowed.String(), "resend_needs", needs.String())
		}
	}
}
