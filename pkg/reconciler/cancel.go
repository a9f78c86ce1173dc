package reconciler

import (
	"context"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// capabilitiesInForce returns the operation's capabilities, without cancellation if an operator has kept the effects of its run.
// The remote job is then followed to its end. The database would refuse to grant its cancellation.
func (r *Reconciler) capabilitiesInForce(ctx context.Context, rd round) (tools.Capabilities, error) {
	c := rd.capabilities
	if c.OnCancel != tools.OnCancelCancel || rd.op.RunLive {
		return c, nil
	}
	ctx, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	keeps, err := dbquery.KeepsEffect(ctx, r.store, rd.op.Claim.OperationID)
	if keeps {
		c.Cancel, c.OnCancel = false, tools.OnCancelPerson
	}
	return c, err
}

// cancel sends a cancellation request to the tool, if the database grants it. The request may remove the effect, so after the
// grant, earlier evidence no longer proves that the effect exists.
func (r *Reconciler) cancel(ctx context.Context, rd round, f tools.Facts, request tools.Request) (conclusion, bool) {
	granted := protocol.Now()
	claim, refused := r.grant(ctx, rd, "cancelling", r.store.GrantCancel)
	if refused != nil {
		return refused.conclusion, refused.claimHeld
	}
	rd.op.Claim = claim
	v := r.callTool(ctx, "cancel", rd, request, r.grantDeadline(rd, granted), sending.Cancel)
	r.hooks.Cancelled(rd.group, string(v.Kind), v.Took, tracing.Kept(ctx))
	f.Cancelled, f.RetryAfter = v.Kind, v.RetryAfter
	return r.conclude(ctx, rd, f, tools.Converge(rd.capabilities, f), v, request)
}
