package worker

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// acquireLoop acquires runs for the free slots until ctx ends.
func (w *Worker) acquireLoop(ctx context.Context) {
	pacer := batch.Pacer{Policy: batch.Runs}
	for ctx.Err() == nil {
		free, healthy := w.capacity()
		if healthy {
			w.metrics.Beat()
		}
		o := w.fitOffer(w.nextOffer(free))
		o.runs = min(o.runs, batch.MaxItems)
		got := 0
		if o.runs > 0 {
			turn, done := TurnTaken, func(bool) {}
			if !o.narrow {
				turn, done = w.requestTurn(ctx)
			}
			if turn == TurnBusy {
				loops.Sleep(ctx, backoff.Spread(batch.ShortDelay))
				continue
			}
			if turn == TurnTaken {
				began := time.Now()
				got = w.acquire(ctx, o)
				pacer.Record(began, got)
				w.election.Took(got)
				w.parkPolicy.backlog.Store(got == o.runs || o.narrow)
				done(got < o.runs)
			}
		}
		if got > 0 && got == o.runs && (got < free || w.isLending()) {
			continue
		}
		// More runs may be queued if the query returned as many as requested, or excluded some runs (o.narrow). In that
		// case, query again when a slot is freed. Otherwise wait for a notification or the next poll: the queue is
		// probably empty, so a query for each freed slot would be wasted.
		more := got == o.runs || o.narrow
		w.election.SetReady(!more)
		w.awaitRuns(ctx, more, &pacer)
	}
}

// awaitRuns blocks until the next acquisition is due. If more is set, a freed slot ends the wait.
func (w *Worker) awaitRuns(ctx context.Context, more bool, pacer *batch.Pacer) {
	timer := time.NewTimer(backoff.Spread(w.cfg.PollInterval))
	defer timer.Stop()
	freed := w.freed
	if !more {
		freed = nil
	}
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-w.runsQueued:
	case <-freed:
	}
	pacer.Wait(ctx, w.freed, func() bool {
		free, _ := w.capacity()
		return free >= min((w.cfg.Slots+1)/2, batch.FullItems)
	})
}

// acquire acquires the runs of an offer, starts their sessions, and returns their number.
func (w *Worker) acquire(ctx context.Context, o offer) int {
	owners := make([]protocol.Owner, o.runs)
	for i := range owners {
		owners[i] = protocol.NewOwner()
	}
	// AcquireRuns is not cancelled with ctx, because an interruption could leave acquired leases without a session. It
	// times out after LeaseTTL, when those leases would have expired.
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.cfg.LeaseTTL)
	defer cancel()
	began := protocol.Now()
	runs, err := w.store.AcquireRuns(call, store.AcquireRequest{
		Owners:    owners,
		Workflows: o.workflows,
		Queues:    w.cfg.Queues,
		TTL:       w.cfg.LeaseTTL,
		Worker:    w.cfg.Name,
		SkipLarge: o.skipLarge,
		Missed:    w.metrics.LeaseAcquired,
	})
	if err != nil {
		w.metrics.LeaseAcquired("error")
		w.log.WarnContext(ctx, "failed to acquire runs", "error", err)
		return 0
	}
	w.startSessions(ctx, runs, began, o.borrows)
	return len(runs)
}

// startSessions starts a session for each acquired run, unless the run has used up its attempts or passed its deadline. The
// runs without a cached execution are read from the database together. began is when the call that acquired the runs started.
func (w *Worker) startSessions(ctx context.Context, runs []store.Acquired, began protocol.Instant, borrows bool) {
	w.assignBudgets(runs)
	sessions := make([]*session, 0, len(runs))
	for _, a := range runs {
		resumable := w.cache.take(a)
		w.metrics.LockWait(a.LockWait)
		log := w.log.With("run_id", a.Lease.RunID, "owner", a.Lease.Owner, "epoch", a.Lease.Epoch)
		if a.Exhausted {
			w.recordExhausted(ctx, log, a)
			continue
		}
		w.metrics.LeaseAcquired("success")
		log.InfoContext(ctx, "run acquired", "revision", a.Revision, "attempt", a.Attempt,
			"takeover", a.Takeover, "since_expiry", a.SinceExpiry)
		if resumable == nil && a.Revision > 1 {
			w.parkPolicy.finished.Add(1) // assume that a finished call woke this run; only the waiter's reads count otherwise
		}
		s := newSession(w, log, a, began)
		s.code.resumable, s.borrows = resumable, borrows
		sessions = append(sessions, s)
	}
	w.admit(ctx, sessions)
	unread := slices.DeleteFunc(slices.Clone(sessions), func(s *session) bool { return s.refused || s.code.resumable != nil })
	if len(unread) > 0 {
		prefetch := w.startRead(w.alive, runsOf(unread))
		for _, s := range unread {
			s.journal.prefetch = prefetch
		}
	}
	for _, s := range sessions {
		w.start(s)
	}
}

// recordExhausted reports a run that the acquisition failed for lack of attempts or time.
func (w *Worker) recordExhausted(ctx context.Context, log *slog.Logger, a store.Acquired) {
	w.metrics.LeaseAcquired("exhausted")
	signal(w.childUpdates)
	log.WarnContext(ctx, "run failed without an execution: attempts or deadline used up",
		"revision", a.Revision, "attempt", a.Attempt)
	w.cfg.Tracer.RunEnded(tracing.Ended{
		RunID: a.Lease.RunID, TaskID: a.TaskID, Workflow: a.Workflow, Status: a.Status, Age: time.Since(a.Lease.RunID.MintedAt()),
	})
}
