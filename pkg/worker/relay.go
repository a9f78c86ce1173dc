package worker

import (
	"context"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/internal/batch"
)

// relay delivers child updates to their parents whenever a session may have written one. The sweep
// is the fallback.
func (w *Worker) relay(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.childUpdates:
		}
		if err := w.store.RelayChildUpdates(ctx); err != nil && ctx.Err() == nil {
			w.log.WarnContext(ctx, "child updates not relayed", "error", err)
		}
		loops.Sleep(ctx, batch.ShortDelay) // children that end together share the next call
	}
}
