package reconciler

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// silentSlack makes terminateStuck schedule the next poll slightly after an unresponsive client's transaction reaches
// the age StuckAfter. A poll that came just before that moment would have to be repeated.
const silentSlack = 20 * time.Millisecond

// shortestPoll limits how often the watch polls while many unknown operations become due one after another.
const shortestPoll = 25 * time.Millisecond

// listen makes the watch poll when a dispatcher has scheduled a quick resend. A reconciler without a repeatable tool saves the
// connection, because its polls are soon enough.
func (r *Reconciler) listen(ctx context.Context) {
	if slices.ContainsFunc(r.tools.Names(), r.isRepeatable) {
		loops.Listen(ctx, r.log.With("channel", store.ChannelRounds), store.ErrNoHints, func() error {
			return r.store.Listen(ctx, store.ChannelRounds, func(store.Hint) { r.pollDue.set() })
		})
	}
}

func (r *Reconciler) isRepeatable(name string) bool {
	tool, _ := r.tools.Get(name)
	return tool.Capabilities.Repeatable
}

// watch polls for all kinds of work with one query, and sets the triggers of the loops that have
// some. An idle reconciler makes few other queries.
func (r *Reconciler) watch(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		r.hooks.Beat("watch ledger")
		call, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
		next, err := r.poll(call)
		stop()
		if err == nil {
			failures = 0
			loops.Sleep(ctx, min(next, shortestPoll))
			r.pollDue.wait(ctx, next-shortestPoll)
			continue
		}
		if ctx.Err() != nil {
			return
		}
		failures++
		if loops.ShouldLog(failures) {
			r.log.WarnContext(ctx, "watchdog check failed", "error", err, "failures", failures)
		}
		// While the watch fails, each loop must query for itself.
		r.claimsDue.set()
		r.leasesDue.set()
		r.schedulesDue.set()
		r.clockJumped.set()
		r.Hint()
		loops.Sleep(ctx, backoff.Delay(r.cfg.WatchEvery, max(r.cfg.WatchEvery, 10*time.Second), failures))
	}
}

// poll checks for work once, and returns the delay until the next poll.
func (r *Reconciler) poll(ctx context.Context) (next time.Duration, err error) {
	before := protocol.Now()
	found, err := r.store.LookForWork(ctx, r.tools.Names())
	if err != nil {
		return 0, fmt.Errorf("look for work: %w", err)
	}
	// Sample the database's clock on every poll, even if there is no unknown operation. A query's "not found" counts as
	// proof only after the clock has run for a while without a jump (see clockWait). Earlier samples shorten that wait.
	r.clock.read(found.At, before, protocol.Now())
	if by := r.clock.takeJump(); by != 0 {
		r.clockJumped.set()
		r.hooks.ClockStepped(by)
		r.log.ErrorContext(ctx, "database clock jumped", "by", by.String())
	}
	if found.Claims {
		r.claimsDue.set()
	}
	if found.Leases {
		r.leasesDue.set()
	}
	if found.Doubts {
		r.Hint()
	}
	r.recovery.setDue(found.Recovery)
	next = backoff.Spread(min(r.cfg.WatchEvery, r.cfg.SweepEvery, r.cfg.Poll))
	if found.Round.After(found.At) {
		next = min(next, max(found.Round.Sub(found.At), shortestPoll))
	}
	if found.Schedule.After(found.At) {
		next = min(next, found.Schedule.Sub(found.At))
	} else if !found.Schedule.IsZero() {
		r.schedulesDue.set()
	}
	return r.terminateStuck(ctx, found.Silent, next)
}

// terminateStuck disconnects database clients that have stopped responding in a transaction older than StuckAfter.
// silent is the age of the oldest transaction of any unresponsive client, or negative if there is none. next is the
// delay until the next poll. The result is next, shortened if that transaction will reach StuckAfter sooner.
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
