package store

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/internal/cron"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ScheduleView is a stored schedule. See [NewSchedule] for the fields of its definition.
type ScheduleView struct {
	Name     string  `json:"name"`
	Cron     string  `json:"cron"`
	TimeZone string  `json:"time_zone"`
	Overlap  Overlap `json:"overlap"`
	CatchUp  CatchUp `json:"catch_up"`
	JitterMS int64   `json:"jitter_ms,omitempty"`
	// OffsetMS is how long after its time each tick creates its task, because of the jitter.
	OffsetMS int64 `json:"offset_ms,omitempty"`
	// Owner is the submitter that has written the schedule, or else the last author of its template.
	Owner string `json:"owner,omitempty"`

	Tenant      string          `json:"tenant_id"`
	Workflow    string          `json:"workflow"`
	Queue       string          `json:"queue"`
	Priority    int             `json:"priority"`
	MaxAttempts int             `json:"max_attempts"`
	DeadlineMS  int64           `json:"deadline_ms,omitempty"`
	DelayMS     int64           `json:"delay_ms,omitempty"`
	Labels      protocol.Labels `json:"labels,omitempty"`
	// Input is absent from lists, and for a submitter if the template is beyond its limits.
	Input json.RawMessage `json:"input,omitempty"`

	ConcurrencyKey   string `json:"concurrency_key,omitempty"`
	ConcurrencyLimit int    `json:"concurrency_limit,omitempty"`

	// State is active, paused or failing. Error says why a schedule is failing.
	State string `json:"state" enum:"active,paused,failing"`
	Error string `json:"error,omitempty"`
	// Warning is set if Cron has another scheduler's syntax and may fire at unintended times.
	Warning string `json:"warning,omitempty"`
	// WorkerWarning is set if no live worker serves the task. The API sets it for a single schedule.
	WorkerWarning string `json:"worker_warning,omitempty"`
	// NextTick is the oldest unhandled tick. It is nil while the schedule is paused.
	NextTick *time.Time `json:"next_tick,omitempty"`
	// LastTaskID is the task of the last tick that fired. LastStatus is empty if it has been purged.
	LastTaskID protocol.TaskID    `json:"last_task_id,omitempty"`
	LastStatus protocol.RunStatus `json:"last_status,omitempty"`
	// TriggeredTaskID and TriggeredStatus are the same for the last triggered task.
	TriggeredTaskID protocol.TaskID    `json:"triggered_task_id,omitempty"`
	TriggeredStatus protocol.RunStatus `json:"triggered_status,omitempty"`
	// Fired counts the tasks that ticks have created.
	Fired int64 `json:"fired"`
	// Skipped counts the ticks dropped by the overlap policy "skip", by a recovery from lost commits, or because their task id was taken.
	Skipped   int64     `json:"skipped"`
	CreatedAt time.Time `json:"created_at"`
}

// NextDue returns when NextTick creates its task, or nil.
func (v ScheduleView) NextDue() *time.Time {
	if v.NextTick == nil {
		return nil
	}
	return new(v.NextTick.Add(time.Duration(v.OffsetMS) * time.Millisecond))
}

const scheduledTaskStatus = `SELECT coalesce((SELECT r.status FROM leasehold.all_runs r WHERE r.run_id = t.active_run_id LIMIT 1), t.purged_status)
  FROM leasehold.agent_tasks t`

const scheduleColumns = `s.name, s.cron, s.time_zone, s.overlap, s.catch_up, s.tenant_id AS tenant, s.workflow, s.queue,
  s.priority, s.max_attempts, s.deadline_ms, s.delay_ms, s.labels, s.jitter_ms, s.offset_ms,
  coalesce(split_part(s.authors, chr(10), 1), '') AS owner,
  CASE WHEN s.due_at IS NULL THEN 'paused' WHEN s.error IS NULL THEN 'active' ELSE 'failing' END AS state,
  coalesce(s.error, '') AS error, s.handled_until, s.earlier_timings,
  coalesce(s.last_task_id, '') AS last_task_id,
  coalesce((` + scheduledTaskStatus + ` WHERE t.task_id = s.last_task_id), '') AS last_status,
  coalesce(s.triggered_task_id, '') AS triggered_task_id,
  coalesce((` + scheduledTaskStatus + ` WHERE t.task_id = s.triggered_task_id), '') AS triggered_status,
  s.fired, s.skipped, s.created_at, coalesce(s.concurrency_key, '') AS concurrency_key, coalesce(s.concurrency_limit, 0) AS concurrency_limit`

// scheduleTiming is an expression that applies up to Until, or without an end if Until is zero.
type scheduleTiming struct {
	Cron     string    `json:"cron"`
	TimeZone string    `json:"time_zone"`
	Until    time.Time `json:"until"`
	// OffsetMS is set only in the last timing of a period of lost ticks, and applies to the whole period.
	OffsetMS int64 `json:"offset_ms"`
}

// nextTick returns the first tick after handled, or nil if its expression cannot be read.
func nextTick(timings []scheduleTiming, handled time.Time) *time.Time {
	for _, t := range timings {
		if !t.Until.IsZero() && !t.Until.After(handled) {
			continue
		}
		expr, err := cron.Parse(t.Cron, t.TimeZone)
		if err != nil {
			break
		}
		if tick := expr.Next(handled); t.Until.IsZero() || !tick.After(t.Until) {
			return &tick
		}
		handled = t.Until
	}
	return nil
}

func scanSchedule(row pgx.CollectableRow) (ScheduleView, error) {
	r, err := pgx.RowToStructByNameLax[struct {
		ScheduleView
		HandledUntil   time.Time
		EarlierTimings []scheduleTiming
		RawInput       []byte
	}](row)
	v := r.ScheduleView
	v.Input = r.RawInput
	if v.State != "paused" {
		v.NextTick = nextTick(append(r.EarlierTimings, scheduleTiming{Cron: v.Cron, TimeZone: v.TimeZone}), r.HandledUntil)
	}
	if problem := cron.CheckDialect(v.Cron); problem != nil {
		v.Warning = "The schedule may fire at unintended times. Its expression " + problem.Error() + "."
	}
	return v, err
}

const listSchedulesSQL = `SELECT ` + scheduleColumns + `, NULL::jsonb AS raw_input FROM leasehold.schedules s
  WHERE (s.created_at, s.name) < ($1, $2) AND $4 IN ('', split_part(s.authors, chr(10), 1))
  ORDER BY s.created_at DESC, s.name DESC LIMIT $3`

// ListSchedules returns up to p.Limit schedules, newest first.
func (s *Store) ListSchedules(ctx context.Context, p Page) ([]ScheduleView, error) {
	return s.ListSchedulesOf(ctx, "", p)
}

// ListSchedulesOf is [Store.ListSchedules] for one owner, or for all if owner is empty.
func (s *Store) ListSchedulesOf(ctx context.Context, owner string, p Page) ([]ScheduleView, error) {
	end, limit := p.bounds()
	return query(ctx, s, retried("list schedules", listSchedulesSQL, end.At, end.ID, limit, owner), scanSchedule)
}

const getScheduleSQL = `SELECT ` + scheduleColumns + `, s.input AS raw_input FROM leasehold.schedules s WHERE s.name = $1`

// GetSchedule returns a schedule with its input. The error wraps ErrNotFound.
func (s *Store) GetSchedule(ctx context.Context, name string) (ScheduleView, error) {
	verb := fmt.Sprintf("get schedule %q", name)
	if !scheduleName.MatchString(name) {
		return ScheduleView{}, fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	}
	list, err := query(ctx, s, retried(verb, getScheduleSQL, name), scanSchedule)
	return one(verb, list, err)
}
