package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/internal/cron"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Overlap says what a tick does while the schedule's previous task is unfinished.
type Overlap string

// Overlap policies.
const (
	OverlapAllow Overlap = "allow" // create the task
	OverlapSkip  Overlap = "skip"  // drop the tick
	OverlapWait  Overlap = "wait"  // delay the tick until the previous task has finished
)

// CatchUp says which ticks fire when a schedule is more than 10 seconds behind.
type CatchUp string

// Catch-up policies.
const (
	CatchUpLatest CatchUp = "latest" // the most recent tick
	CatchUpAll    CatchUp = "all"    // every tick, oldest first
	CatchUpNone   CatchUp = "none"   // the most recent tick, unless it is over a minute old
)

// NewSchedule defines a schedule. Each tick creates a task with an id such as
// schedule/NAME/2030-01-31T17:00:00Z.
type NewSchedule struct {
	Name     string
	Cron     string  // such as "30 2 * * *" or "@every 2s"
	TimeZone string  // an IANA name; "" means UTC
	Overlap  Overlap // "" means OverlapAllow
	CatchUp  CatchUp // "" means CatchUpLatest
	// Jitter delays every tick by one offset below it, which comes from a hash of Name. A task's id keeps the time of
	// its tick. The limit is 24 hours.
	Jitter time.Duration
	// Task is the template. Its TaskID and TraceParent are ignored. Its Deadline and
	// AvailableAt must be zero.
	Task NewTask
	// Deadline and Delay set each task's deadline and earliest start, counted from its
	// creation. Zero means none.
	Deadline, Delay time.Duration
	// Replace updates an existing schedule to this definition, as UpdateSchedule does. Without
	// it, another definition is a conflict.
	Replace bool
}

const maxJitter = 24 * time.Hour

var scheduleName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

func (n NewSchedule) withDefaults() NewSchedule {
	n.Cron, n.TimeZone = strings.Join(strings.Fields(n.Cron), " "), cmp.Or(n.TimeZone, "UTC")
	n.Overlap, n.CatchUp = cmp.Or(n.Overlap, OverlapAllow), cmp.Or(n.CatchUp, CatchUpLatest)
	n.Task.TaskID, n.Task.TraceParent = "template", ""
	return n
}

// Validate returns a *protocol.FieldError for the first invalid field of n.
func (n NewSchedule) Validate() error {
	n = n.withDefaults()
	_, zoneErr := cron.Parse(n.Cron, n.TimeZone)
	taskErr := n.Task.Validate()
	if field, ok := errors.AsType[*protocol.FieldError](taskErr); ok {
		taskErr = &protocol.FieldError{Field: "task." + field.Field, Err: field.Err}
	}
	return cmp.Or(
		requireField(scheduleName.MatchString(n.Name), "name", "must be 1 to 100 letters, digits, '.', '_' or '-', and start with a letter or digit"),
		cron.Check(n.Cron),
		zoneErr,
		requireField(slices.Contains([]Overlap{OverlapAllow, OverlapSkip, OverlapWait}, n.Overlap), "overlap", "must be allow, skip or wait"),
		requireField(slices.Contains([]CatchUp{CatchUpLatest, CatchUpAll, CatchUpNone}, n.CatchUp), "catch_up", "must be latest, all or none"),
		requireField(n.Jitter >= 0 && n.Jitter <= maxJitter, "jitter", "must be between 0 and 24h"),
		requireField(n.Task.AvailableAt.IsZero() && n.Delay >= 0, "task.available_at", "must be a positive duration"),
		requireField(n.Task.Deadline.IsZero() && (n.Deadline == 0 || n.Deadline.Milliseconds() > n.Delay.Milliseconds()),
			"task.deadline", "must be a duration longer than available_at"),
		taskErr,
	)
}

func requireField(ok bool, field, problem string) error {
	if ok {
		return nil
	}
	return &protocol.FieldError{Field: field, Err: errors.New(problem)}
}

const createScheduleSQL = `SELECT leasehold.create_schedule($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20, $21)`

// CreateSchedule stores a schedule. If the task's input is a plan, the caller must validate and encrypt it first.
// Creating an identical schedule again changes nothing. The error wraps ErrInvalid, or ErrConflict if the name has
// another definition and n.Replace is not set, or if by is a submitter that does not own it.
func (s *Store) CreateSchedule(ctx context.Context, n NewSchedule, by Actor) error {
	verb := fmt.Sprintf("create schedule %q", n.Name)
	n = n.withDefaults()
	t := n.Task
	input, digest, err := t.normalise()
	if err := cmp.Or(n.Validate(), err); err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	outcome, err := query(ctx, s, retried(verb, createScheduleSQL,
		n.Name, n.Cron, n.TimeZone, string(n.Overlap), string(n.CatchUp), t.Tenant, t.Workflow, t.Queue, jsonText(input),
		labelsJSON(t.Labels), t.Priority, t.MaxAttempts, n.Deadline.Milliseconds(), n.Delay.Milliseconds(), digest, by.Name, by.Reason,
		nullText(t.ConcurrencyKey), t.ConcurrencyLimit, n.Jitter.Milliseconds(), by.Submitter,
	), pgx.RowTo[string])
	switch {
	case err != nil || outcome[0] == "created":
		return err
	case outcome[0] == "foreign":
		return scheduleExistsError{n.Name, "is not yours; choose another name, such as one that begins with your application's"}
	case n.Replace: // also for an equal definition, whose input may be encrypted with a new key
		return s.UpdateSchedule(ctx, ScheduleUpdate{
			Name: n.Name, Cron: n.Cron, TimeZone: n.TimeZone, Overlap: n.Overlap, CatchUp: n.CatchUp, Jitter: &n.Jitter,
			Task: &n.Task, Deadline: n.Deadline, Delay: n.Delay,
		}, by)
	case outcome[0] == "conflict":
		return scheduleExistsError{n.Name, "exists with another definition; update or replace it"}
	}
	return nil
}

type scheduleExistsError struct{ name, problem string }

func (e scheduleExistsError) Error() string {
	return fmt.Sprintf("schedule %q %s", e.name, e.problem)
}

func (scheduleExistsError) Unwrap() error { return protocol.ErrConflict }

const pauseScheduleSQL = `SELECT leasehold.set_schedule_paused($1, true, $2, $3, $4)`

// PauseSchedule stops a schedule from creating tasks. A paused schedule is left unchanged.
// The error wraps ErrNotFound.
func (s *Store) PauseSchedule(ctx context.Context, name string, by Actor) error {
	return s.changeSchedule(ctx, "pause", pauseScheduleSQL, name, by)
}

const resumeScheduleSQL = `SELECT leasehold.set_schedule_paused($1, false, $2, $3, $4)`

// ResumeSchedule continues a paused schedule at its next future tick. An active schedule is
// left unchanged. The error wraps ErrNotFound.
func (s *Store) ResumeSchedule(ctx context.Context, name string, by Actor) error {
	return s.changeSchedule(ctx, "resume", resumeScheduleSQL, name, by)
}

const deleteScheduleSQL = `SELECT leasehold.delete_schedule($1, $2, $3, $4)`

// DeleteSchedule removes a schedule and keeps its tasks. The error wraps ErrNotFound.
func (s *Store) DeleteSchedule(ctx context.Context, name string, by Actor) error {
	return s.changeSchedule(ctx, "delete", deleteScheduleSQL, name, by)
}

// changeSchedule does not retry after a lost reply: the name may belong to a new schedule by then.
func (s *Store) changeSchedule(ctx context.Context, action, sql, name string, by Actor) error {
	verb := fmt.Sprintf("%s schedule %q", action, name)
	if scheduleName.MatchString(name) {
		found, err := query(ctx, s, once(verb, sql, name, by.Name, by.Reason, by.Submitter), pgx.RowTo[bool])
		if err != nil || found[0] {
			return err
		}
	}
	return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
}
