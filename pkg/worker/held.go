package worker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/internal/runload"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// heldCheck is how long a run waits for a call before the worker asks whether the call is held. Most calls
// of a fast tool have ended by then.
const heldCheck = 200 * time.Millisecond

// parkHeld parks the runs whose calls wait for an operator, a pause or another call, while other runs need
// their slots. It returns when ctx ends.
func (w *Worker) parkHeld(ctx context.Context) {
	var found time.Time
	for pause := heldCheck; w.store.load != nil && loops.Sleep(ctx, pause); {
		if w.parkPolicy.backlog.Load() && w.markHeld(ctx, w.waiter.takeUnchecked(pause)) {
			found = time.Now()
		}
		// Held calls come in crowds.
		pause = heldCheck
		if time.Since(found) < time.Second {
			pause = batch.ShortDelay
		}
	}
}

// markHeld reports whether any of the operations is held. After an error, the runs park at ParkAfter.
func (w *Worker) markHeld(ctx context.Context, waits map[protocol.OperationID]*wait) bool {
	if len(waits) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	held, err := runload.HeldOperations(ctx, w.store.load, slices.Collect(maps.Keys(waits)))
	if err != nil {
		w.log.DebugContext(ctx, "failed to check for held operations", "error", err)
	}
	for _, id := range held {
		waits[id].held.Store(true)
		signal(waits[id].changed)
	}
	return len(held) > 0
}

// takeUnchecked returns some open operations of each wait that has lasted for age, once. It leaves out a race
// between operations, which one that is not held may end.
func (w *waiter) takeUnchecked(age time.Duration) map[protocol.OperationID]*wait {
	const perWait = 16
	waits, before := map[protocol.OperationID]*wait{}, time.Now().Add(-age)
	w.mu.Lock()
	defer w.mu.Unlock()
	for wt := range w.waits {
		if wt.checked || wt.added.After(before) || wt.endsOnFirst && len(wt.open) > 1 {
			continue
		}
		wt.checked = true
		full := len(waits) + perWait
		for id := range wt.open {
			if len(waits) < full {
				waits[id] = wt
			}
		}
	}
	return waits
}
