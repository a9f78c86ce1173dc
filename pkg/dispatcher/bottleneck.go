package dispatcher

import (
	"context"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/store"
)

// reportPolls is the number of poll intervals between two reports.
const reportPolls = 3

// reportBottlenecks periodically tells Hooks.Limited how long each limit has blocked each tool, until ctx ends. It also
// stores the limits that blocked a tool for more than half of the period.
func (d *Dispatcher) reportBottlenecks(ctx context.Context) {
	every := reportPolls * d.cfg.Poll
	for loops.Sleep(ctx, every); ctx.Err() == nil; loops.Sleep(ctx, every) {
		byTool := make(map[string]store.ToolLimit)
		for b, waited := range d.slots.TakeWaits() {
			d.hooks.Limited(b.Tool, string(b.Limit), waited)
			if waited > every/2 {
				byTool[b.Tool] = b.Limit
			}
		}
		if len(byTool) == 0 {
			continue
		}
		call, stop := context.WithTimeout(ctx, d.cfg.StoreTimeout)
		if err := d.store.ReportBottlenecks(call, byTool, 2*every+d.cfg.StoreTimeout); err != nil {
			d.log.DebugContext(ctx, "failed to report bottlenecks", "error", err)
		}
		stop()
	}
}
