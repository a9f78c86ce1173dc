package worker

import (
	"time"

	"github.com/leasehold/leasehold/pkg/internal/batch"
)

// stopGrace is how long a drain waits for workflow code to return after cancelling its context.
const stopGrace = time.Second

// drain waits for all sessions to end. A waiting session releases its run at once. A running step
// may first finish and be saved.
//
// After DrainTimeout, drain cancels the remaining sessions. If their code still does not return,
// their leases are left to expire: releasing a run whose code still runs could start a second
// execution beside it.
func (w *Worker) drain() {
	limit := time.NewTimer(w.cfg.DrainTimeout)
	defer limit.Stop()
	if w.awaitSessions(limit.C) {
		return
	}
	for _, s := range w.snapshot() {
		s.cancel(errDrained)
	}
	// Releasing thousands of runs takes longer than stopGrace. So wait for another stopGrace, as long as at least
	// batch.MaxItems sessions ended during the previous wait.
	for ended := batch.MaxItems; ended >= batch.MaxItems; {
		before := w.inUse()
		if w.awaitSessions(time.After(stopGrace)) {
			return
		}
		ended = before - w.inUse()
	}
	for _, s := range w.snapshot() {
		s.log.Warn("run abandoned: its code did not stop", "revision", s.journal.revision())
	}
}

// awaitSessions reports whether all sessions ended before limit fired.
func (w *Worker) awaitSessions(limit <-chan time.Time) bool {
	for _, s := range w.snapshot() {
		select {
		case <-s.done:
		case <-limit:
			return w.inUse() == 0
		}
	}
	return true
}

func (w *Worker) snapshot() []*session {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make([]*session, 0, len(w.sessions))
	for s := range w.sessions {
		out = append(out, s)
	}
	return out
}
