package store

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/internal/cron"
)

// CountLostTicks records the ticks of schedules that an acknowledged loss has dropped. They count as skipped, except those that
// were due before the witness's last heartbeat: the old database has probably fired those. It can be repeated.
func (s *Store) CountLostTicks(ctx context.Context, by Actor) error {
	recovery := dbquery.RecoveryOn(s.Pool())
	periods, err := recovery.UncountedTicks(ctx)
	if err != nil {
		return err
	}
	for _, p := range periods {
		var timings []scheduleTiming
		if err := json.Unmarshal(p.Timings, &timings); err != nil {
			return fmt.Errorf("count the lost ticks of schedule %q: %w", p.Schedule, err)
		}
		ticks, skipped := lostTicks(p, timings)
		if err := recovery.StoreLostTicks(ctx, p, ticks, skipped, by.Name, by.Reason); err != nil {
			return err
		}
	}
	return nil
}

// lostTicks returns the ticks of p, split at the last heartbeat.
func lostTicks(p dbquery.TickPeriod, timings []scheduleTiming) (ticks []dbquery.LostTicks, skipped int64) {
	since, offset := p.Since, time.Duration(timings[len(timings)-1].OffsetMS)*time.Millisecond
	for _, t := range timings {
		until := p.Until
		if !t.Until.IsZero() && t.Until.Before(until) {
			until = t.Until
		}
		if !until.After(since) {
			continue
		}
		expr, err := cron.Parse(t.Cron, t.TimeZone)
		if err != nil { // the schedule is failing, and says so
			break
		}
		for tick := expr.Next(since); !tick.After(until); tick = expr.Next(tick) {
			mayHaveRun := p.LastHeartbeat == nil || !tick.Add(offset).After(*p.LastHeartbeat)
			if len(ticks) == 0 || ticks[len(ticks)-1].MayHaveRun != mayHaveRun {
				ticks = append(ticks, dbquery.LostTicks{Schedule: p.Schedule, First: tick, MayHaveRun: mayHaveRun})
			}
			last := &ticks[len(ticks)-1]
			last.Count, last.Last = last.Count+1, tick
			if !mayHaveRun || p.LastHeartbeat == nil {
				skipped++
			}
		}
		since = until
	}
	return ticks, skipped
}
