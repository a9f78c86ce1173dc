package reconciler

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/internal/cron"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// catchUpAfter is how far a schedule may be behind before its catch-up policy applies.
	catchUpAfter = 10 * time.Second
	// tickLifetime is how late a tick may fire under CatchUpNone. It covers a restart.
	tickLifetime = time.Minute
)

// fireSchedules handles one tick of each due schedule. It never reports more work: it wakes the
// watch instead, which reads when the next schedule is due.
func (r *Reconciler) fireSchedules(ctx context.Context) (more bool, err error) {
	st := r.store.schedules
	if st == nil {
		return false, nil
	}
	list, err := st.DueSchedules(ctx)
	if err != nil {
		return false, err
	}
	changed := false
	for _, d := range list {
		outcome, err := r.advance(ctx, st, d)
		if err != nil && !errors.Is(err, protocol.ErrGateClosed) && !errors.Is(err, protocol.ErrOutcomeUnknown) && ctx.Err() == nil {
			r.hooks.ScheduleFailed()
			r.log.ErrorContext(ctx, "schedule cannot fire", "schedule", d.Name, "error", err)
			outcome, err = st.AdvanceSchedule(ctx, d, store.ScheduleAdvance{Error: err.Error()})
		}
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

func (r *Reconciler) advance(ctx context.Context, st ScheduleStore, d store.DueSchedule) (store.ScheduleOutcome, error) {
	expr, err := cron.Parse(d.Cron, d.TimeZone)
	if err != nil {
		return "", err
	}
	first := expr.Next(d.HandledUntil)
	if first.After(d.Now) { // newly created or resumed
		return st.AdvanceSchedule(ctx, d, store.ScheduleAdvance{To: d.HandledUntil, Next: first})
	}
	tick := first
	if d.CatchUp != store.CatchUpAll && d.Now.Sub(first) > catchUpAfter {
		tick = expr.Latest(first, d.Now)
	}
	fire := d.CatchUp != store.CatchUpNone || d.Now.Sub(tick) <= tickLifetime
	outcome, err := st.AdvanceSchedule(ctx, d, store.ScheduleAdvance{To: tick, Fire: fire, Next: expr.Next(tick)})
	if err != nil || outcome == store.ScheduleStale || outcome == store.ScheduleWaiting {
		return outcome, err
	}
	if !fire || tick.After(first) {
		r.log.WarnContext(ctx, "schedule dropped missed ticks", "schedule", d.Name, "since", first, "catch_up", d.CatchUp)
	}
	r.log.DebugContext(ctx, "schedule handled a tick", "schedule", d.Name, "tick", tick, "outcome", outcome)
	return outcome, nil
}
