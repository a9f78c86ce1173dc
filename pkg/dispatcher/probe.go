package dispatcher

import (
	"context"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
)

// watchPauses learns when a paused tool has responded to a reconciler's resend. Until a tool responds, this process
// sends one call at a time, and a slow call would hold up all others. It queries only while a tool is in that state.
func (d *Dispatcher) watchPauses(ctx context.Context) {
	responding := func(probed []string) []string {
		call, stop := context.WithTimeout(ctx, d.cfg.StoreTimeout)
		defer stop()
		names, err := dbquery.RespondingTools(call, d.store.db, probed)
		if err != nil {
			d.log.DebugContext(ctx, "failed to read the pauses of tools", "error", err)
		}
		return names
	}
	for ; ctx.Err() == nil; loops.Sleep(ctx, backoff.Spread(d.cfg.Poll)) {
		if d.pauser.EndProbing(responding) {
			d.wake()
		}
	}
}
