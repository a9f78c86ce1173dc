package reconciler

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/cron"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	scheduleLoop = "fire schedules"
	// catchUpAfter is how far a schedule may be behind before its catch-up policy applies.
	catchUpAfter = 10 * time.Second
	// tickLifetime is how late a tick may fire under CatchUpNone. It covers a restart.
	tickLifetime = time.Minute
)

// fireSchedules handles one tick of each due schedule. It never requests another pass: more is always false. Instead,
// if the pass has updated a schedule, it wakes Reconciler.watch, which reads when the next schedule is due.
func (r *Reconciler) fireSchedules(ctx context.Context) (more bool, err error) {
	read, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	list, err := r.store.DueSchedules(read)
	if err != nil {
		return false, err
	}
	changed := false
	for _, d := range list {
		r.hooks.Beat(scheduleLoop)
		outcome, err := r.fire(ctx, d)
		if err != nil {
			return false, err
		}
		changed = changed || outcome != store.ScheduleStale
	}
	if changed {
		r.pollDue.set()
	}
	return false, nil
}

// fire handles one schedule, and postpones it if that fails or times out. Without the postponement, the schedule would stay the
// most overdue one, come first in every pass, and delay the other schedules.
func (r *Reconciler) fire(ctx context.Context, d store.DueSchedule) (store.ScheduleOutcome, error) {
	call, stop := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stop()
	outcome, err := r.advance(call, d)
	lostReply := errors.Is(err, protocol.ErrOutcomeUnknown) && !errors.Is(err, context.DeadlineExceeded)
	if err == nil || lostReply || errors.Is(err, protocol.ErrGateClosed) || ctx.Err() != nil {
		return outcome, err
	}
	r.hooks.ScheduleFailed()
	r.log.ErrorContext(ctx, "schedule cannot fire", "schedule", d.Name, "error", err)
	r.hooks.Beat(scheduleLoop)
	report, stopReport := context.WithTimeout(ctx, r.cfg.StoreTimeout)
	defer stopReport()
	return r.store.AdvanceSchedule(report, d, store.ScheduleAdvance{Error: err.Error()})
}

func (r *Reconciler) advance(ctx context.Context, d store.DueSchedule) (store.ScheduleOutcome, error) {
	expr, err := cron.Parse(d.Cron, d.TimeZone)
	if err != nil {
		return "", err
	}
	first := expr.Next(d.HandledUntil)
	if first.After(d.Now) { // newly created or resumed
		return r.store.AdvanceSchedule(ctx, d, store.ScheduleAdvance{To: d.HandledUntil, Next: first})
	}
	tick := first
	if d.CatchUp != store.CatchUpAll && d.Now.Sub(first) > catchUpAfter {
		tick = expr.Latest(first, d.Now)
	}
	fire := d.CatchUp != store.CatchUpNone || d.Now.Sub(tick) <= tickLifetime
	outcome, err := r.store.AdvanceSchedule(ctx, d, store.ScheduleAdvance{To: tick, Fire: fire, Next: expr.Next(tick)})
	if err != nil || outcome == store.ScheduleStale || outcome == store.ScheduleWaiting {
		return outcome, err
	}
	if !fire || tick.After(first) {
		r.log.WarnContext(ctx, "schedule dropped missed ticks", "schedule", d.Name, "since", first, "catch_up", d.CatchUp)
	}
	r.log.DebugContext(ctx, "schedule handled a tick", "schedule", d.Name, "tick", tick, "outcome", outcome)
	return outcome, nil
}
