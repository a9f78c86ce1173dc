package reconciler

import (
	"context"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// cancel asks the tool to give the operation up, if the database grants it. From
// the grant on nobody concludes "it happened" from what was heard before.
func (r *Reconciler) cancel(ctx context.Context, q inquiry, f tools.Facts, request tools.Request) (conclusion, bool) {
	granted := protocol.Now()
	claim, refused := r.grant(ctx, q, "cancelling", r.store.GrantCancel)
	if refused != nil {
		return refused.conclusion, refused.ours
	}
	q.doubt.Claim = claim
	v := r.approach(ctx, "cancel", q, request, r.deadline(granted), sending.Cancel)
	r.hooks.Cancelled(q.doubt.Tool, string(v.Kind), v.Took, tracing.Kept(ctx))
	f.Cancelled, f.RetryAfter = v.Kind, v.RetryAfter
	return r.conclude(ctx, q, f, tools.Converge(q.promise, f), v, request)
}
