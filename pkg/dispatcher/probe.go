package dispatcher

import (
	"context"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
)

// watchPauses ends the probing of a paused tool once the tool has responded to a reconciler's resend. While probing,
// this process sends that tool one call at a time, so a slow probe would delay the tool's other calls although the tool
// is back. The database is queried only while a tool is being probed.
func (d *Dispatcher) watchPauses(ctx context.Context) {
	responding := func(probed []string) []string {
		call, stop := context.WithTimeout(ctx, d.cfg.StoreTimeout)
		defer stop()
		names, err := dbquery.RespondingTools(call, d.store, probed)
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
