package reconciler

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// silentSlack is how long after a silent client's time is over it is ended: late
// enough that one look is enough.
const silentSlack = 20 * time.Millisecond

// watch asks again and again, in one round trip, whether there is anything to do,
// and tells whom it concerns. An idle reconciler asks little else.
func (r *Reconciler) watch(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		r.hooks.Beat("watch ledger")
		call, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
		next, err := r.look(call)
		stop()
		if err == nil {
			failures = 0
			r.pollDue.wait(ctx, next)
			continue
		}
		if ctx.Err() != nil {
			return
		}
		failures++
		if failures&(failures-1) == 0 {
			r.log.WarnContext(ctx, "watchdog check failed", "error", err, "failures", failures)
		}
		// Whoever is told nothing must ask for himself.
		r.claimsDue.tell()
		r.leasesDue.tell()
		r.schedulesDue.tell()
		r.clockSet.tell()
		r.Hint()
		sending.Sleep(ctx, backoff.Delay(r.cfg.WatchEvery, max(r.cfg.WatchEvery, 10*time.Second), failures))
	}
}

// look makes one look and returns when the next is due.
func (r *Reconciler) look(ctx context.Context) (next time.Duration, err error) {
	asked := protocol.Now()
	found, err := r.store.LookForWork(ctx, r.tools.Names())
	if err != nil {
		return 0, fmt.Errorf("look for work: %w", err)
	}
	// The clock is read also while nothing is in doubt: a doubt that comes then
	// need not wait.
	r.clock.read(found.At, asked, protocol.Now())
	if by := r.clock.stepped(); by != 0 {
		r.clockSet.tell()
		r.hooks.ClockStepped(by)
		r.log.ErrorContext(ctx, "database clock jumped", "by", by.String())
	}
	if found.Claims {
		r.claimsDue.tell()
	}
	if found.Leases {
		r.leasesDue.tell()
	}
	if found.Doubts {
		r.Hint()
	}
	next = backoff.Spread(min(r.cfg.WatchEvery, r.cfg.SweepEvery, r.cfg.Poll))
	if found.Schedule.After(found.At) {
		next = min(next, found.Schedule.Sub(found.At))
	} else if !found.Schedule.IsZero() {
		r.schedulesDue.tell()
	}
	return r.terminateStuck(ctx, found.Silent, next)
}

// terminateStuck disconnects clients that have held locks in silence for StuckAfter. silent is the
// longest such time, or negative if there is none. It returns next, shortened so that a poll
// follows as soon as a client reaches the limit.
func (r *Reconciler) terminateStuck(ctx context.Context, silent, next time.Duration) (time.Duration, error) {
	if silent < 0 {
		return next, nil
	}
	if left := r.cfg.StuckAfter - silent; left > 0 {
		return min(next, left+silentSlack), nil
	}
	n, err := r.store.TerminateStuck(ctx, r.cfg.StuckAfter)
	if err != nil {
		return 0, fmt.Errorf("terminate stuck clients: %w", err)
	}
	if n > 0 {
		r.hooks.Terminated(n)
		r.log.WarnContext(ctx, "disconnected stalled clients that held locks", "count", n)
	}
	return next, nil
}
