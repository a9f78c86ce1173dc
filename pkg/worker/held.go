package worker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// heldCheck is how long a run waits for a call before the worker asks whether the call is held. Most calls
// of a fast tool have ended by then.
const heldCheck = 200 * time.Millisecond

// parkHeld parks waiting runs early while other runs need their slots. It parks a run whose call waits for an operator,
// a paused or congested tool, or another call. It returns when ctx ends.
func (w *Worker) parkHeld(ctx context.Context) {
	var found time.Time
	queues := newCongestion(w.parkPolicy)
	counted := time.Now()
	for pause := heldCheck; loops.Sleep(ctx, pause); {
		if period := time.Since(counted); period >= heldCheck {
			queues.recordPace(w.parkPolicy.finished.Swap(0), period)
			counted = time.Now()
		}
		if w.parkPolicy.backlog.Load() && w.markHeld(ctx, w.waiter.takeUnchecked(pause), queues) {
			found = time.Now()
		}
		// One held call usually means that more will follow, so check more often for a second after finding one.
		pause = heldCheck
		if time.Since(found) < time.Second {
			pause = batch.ShortDelay
		}
	}
}

// markHeld reports whether any of the operations is held or delayed. After an error, the runs park at ParkAfter.
func (w *Worker) markHeld(ctx context.Context, waits map[protocol.OperationID]*wait, queues *congestion) bool {
	if len(waits) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	ids := slices.AppendSeq(slices.Collect(maps.Keys(waits)), maps.Values(queues.markers))
	samples := queues.outflow.due()
	calls, err := dbquery.WaitingCalls(ctx, w.store, append(ids, samples...))
	if err != nil {
		w.log.DebugContext(ctx, "failed to check for held operations", "error", err)
		return false
	}
	queues.outflow.recordRead(samples, calls)
	parked := map[*wait]bool{}
	for _, call := range queues.delayed(calls) {
		if wt, ok := waits[call.ID]; ok && !parked[wt] {
			parked[wt] = true
			queues.outflow.recordPark(call)
			wt.held.Store(true)
			signal(wt.changed)
		}
	}
	return len(parked) > 0
}

// takeUnchecked returns open operations to check for holds: up to 16 from each wait that has lasted at least age. A
// wait is included again at growing intervals. A wait that ends as soon as any one of several operations finishes is
// skipped, because one held operation does not show that it will be long.
func (w *waiter) takeUnchecked(age time.Duration) map[protocol.OperationID]*wait {
	const perWait = 16
	waits := map[protocol.OperationID]*wait{}
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for wt := range w.waits {
		waited := now.Sub(wt.added)
		if waited < max(age, wt.recheckAfter) || wt.endsOnFirst && len(wt.open) > 1 {
			continue
		}
		wt.recheckAfter = max(waited*3/2, heldCheck)
		full := len(waits) + perWait
		for id := range wt.open {
			if len(waits) < full {
				waits[id] = wt
			}
		}
	}
	return waits
}
