package dispatcher

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/internal/sending"
)

// drain waits for the calls in flight and stores their results. It lets calls run for DrainTimeout. A call whose claim was
// lengthened for its tool's timeout may run until its own deadline. After that, drain takes at most DrainGrace, FlushTimeout and
// one database call. If the process is killed during the drain, its claims expire.
func (d *Dispatcher) drain(ctx context.Context, calls *sending.CallGroup) error {
	d.log.InfoContext(ctx, "dispatcher is draining")
	running := calls.Drain(d.cfg.DrainTimeout, d.cfg.DrainGrace)
	if rest := d.writer.Drain(d.cfg.FlushTimeout); len(rest) > 0 {
		d.log.ErrorContext(ctx, "results were not stored before shutdown", "items", len(rest))
		d.recordEvidence(ctx, rest)
	}
	if running > 0 {
		// These calls may still succeed. Their operations become unknown when the claims expire.
		return fmt.Errorf("drain dispatcher: %d calls did not end with their context", running)
	}
	return nil
}
