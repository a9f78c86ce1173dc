package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// DueSchedule is what a reconciler needs to compute a schedule's ticks.
type DueSchedule struct {
	// ID changes when the schedule is updated or recreated.
	ID                   uuid.UUID
	Name, Cron, TimeZone string
	CatchUp              CatchUp
	// HandledUntil is the time up to which all ticks have been fired or dropped.
	HandledUntil time.Time
	// Now is the database's time, minus the offset of the schedule's jitter. If an update has replaced Cron or TimeZone, it is
	// at most the time of that update.
	Now time.Time
}

// ScheduleAdvance is a reconciler's decision about a due schedule.
type ScheduleAdvance struct {
	// To is the new HandledUntil. If Fire is set, it is the tick that gets a task.
	To   time.Time
	Fire bool
	// Next is the first tick after To.
	Next time.Time
	// Error, if set, is recorded instead, and the schedule is due again in 10 seconds.
	Error string
}

// ScheduleOutcome is the result of AdvanceSchedule.
type ScheduleOutcome string

// Outcomes of AdvanceSchedule.
const (
	ScheduleFired    ScheduleOutcome = "fired"    // the task was created
	ScheduleSkipped  ScheduleOutcome = "skipped"  // OverlapSkip applied, or the task id was taken
	ScheduleWaiting  ScheduleOutcome = "waiting"  // OverlapWait applied
	ScheduleAdvanced ScheduleOutcome = "advanced" // no task was requested
	ScheduleFailed   ScheduleOutcome = "failed"   // the error was recorded
	ScheduleStale    ScheduleOutcome = "stale"    // the schedule is locked, has changed or is not due
)

const dueSchedulesSQL = `SELECT schedule_id, name, cron, time_zone, catch_up, handled_until, at FROM leasehold.due_schedules()`

// DueSchedules returns up to 100 schedules, the longest due first. It locks nothing.
func (s *Store) DueSchedules(ctx context.Context) ([]DueSchedule, error) {
	return query(ctx, s, retried("read due schedules", dueSchedulesSQL), pgx.RowToStructByPos[DueSchedule])
}

const advanceScheduleSQL = `SELECT leasehold.advance_schedule($1, $2, $3, $4, $5, $6)`

// AdvanceSchedule applies the decision a in one transaction, if the schedule is unchanged since d was read. It is safe
// to repeat. If the database's reply is lost, it may return ScheduleStale although it has applied the decision.
func (s *Store) AdvanceSchedule(ctx context.Context, d DueSchedule, a ScheduleAdvance) (ScheduleOutcome, error) {
	outcome, err := query(ctx, s, retried(fmt.Sprintf("advance schedule %q", d.Name), advanceScheduleSQL, d.ID, d.HandledUntil, a.To, a.Fire, a.Next, nullText(a.Error)),
		pgx.RowTo[ScheduleOutcome])
	if err != nil {
		return "", err
	}
	if outcome[0] == ScheduleFired {
		s.notifier.send(ChannelRuns)
	}
	return outcome[0], nil
}
