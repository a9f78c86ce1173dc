package worker

import (
	"context"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// sweepBatch is the maximum number of runs that one sweep requeues.
const sweepBatch = 100

// sweep periodically requeues runs with expired leases while the worker has free slots. Recovery
// therefore does not depend on a reconciler.
func (w *Worker) sweep(ctx context.Context) {
	for loops.Sleep(ctx, backoff.Spread(w.cfg.LeaseTTL/4)) {
		if free, _ := w.capacity(); free == 0 {
			continue
		}
		swept, err := w.store.RequeueExpired(ctx, sweepBatch)
		if err != nil {
			if ctx.Err() == nil {
				w.log.WarnContext(ctx, "failed to requeue expired leases", "error", err)
			}
			continue
		}
		for _, r := range swept {
			w.log.InfoContext(ctx, "expired lease requeued", "run_id", r.RunID, "owner", r.Owner, "epoch", r.Epoch,
				"since_expiry", r.SinceExpiry)
			w.cfg.Tracer.LeaseExpired(ctx, protocol.Lease{RunID: r.RunID, Owner: r.Owner, Epoch: r.Epoch}, r.SinceExpiry)
		}
		if len(swept) > 0 {
			signal(w.runsQueued)
		}
	}
}
