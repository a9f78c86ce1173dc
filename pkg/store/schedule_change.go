package store

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ScheduleUpdate changes a schedule in place. An empty field keeps the stored value.
// See [NewSchedule] for the fields.
type ScheduleUpdate struct {
	Name, Cron, TimeZone string
	Overlap              Overlap
	CatchUp              CatchUp
	Jitter               *time.Duration
	// Task replaces the whole template, together with Deadline and Delay.
	Task            *NewTask
	Deadline, Delay time.Duration
}

// Validate returns a *protocol.FieldError for the first invalid field of u.
func (u ScheduleUpdate) Validate() error {
	// Valid values stand in for the fields that are kept.
	n := NewSchedule{
		Name: u.Name, Cron: cmp.Or(u.Cron, "@daily"), TimeZone: u.TimeZone, Overlap: u.Overlap, CatchUp: u.CatchUp,
		Task: *cmp.Or(u.Task, &NewTask{Workflow: "kept"}), Deadline: u.Deadline, Delay: u.Delay, Jitter: *cmp.Or(u.Jitter, new(time.Duration)),
	}
	return cmp.Or(
		requireField(u.Task != nil || u.Deadline == 0 && u.Delay == 0, "task", "must be given with a deadline or delay"),
		requireField(u != ScheduleUpdate{Name: u.Name}, "cron", "or another part of the schedule must be given"),
		n.Validate(),
	)
}

const updateScheduleSQL = `SELECT leasehold.update_schedule($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20, $21)`

// UpdateSchedule changes a schedule. It keeps the schedule's pause and counters. Ticks that are already due still fire,
// with the new template and policies. A new expression or time zone applies only to the time after the update. If the
// task's input is a plan, the caller must validate and encrypt it first. The error wraps ErrInvalid or ErrNotFound.
func (s *Store) UpdateSchedule(ctx context.Context, u ScheduleUpdate, by Actor) error {
	verb := fmt.Sprintf("change schedule %q", u.Name)
	var (
		t      NewTask
		input  = []byte("null")
		digest string
		jitter *int64
	)
	if u.Jitter != nil {
		jitter = new(u.Jitter.Milliseconds())
	}
	err := u.Validate()
	if err == nil && u.Task != nil {
		t = NewSchedule{Task: *u.Task}.withDefaults().Task
		input, digest, err = t.normalise()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	// A retry after a lost reply could undo a later update.
	found, err := query(ctx, s, once(verb, updateScheduleSQL,
		u.Name, nullText(strings.Join(strings.Fields(u.Cron), " ")), nullText(u.TimeZone), nullText(string(u.Overlap)), nullText(string(u.CatchUp)),
		t.Tenant, nullText(t.Workflow), t.Queue, jsonText(input), labelsJSON(t.Labels), t.Priority, t.MaxAttempts,
		u.Deadline.Milliseconds(), u.Delay.Milliseconds(), digest, by.Name, by.Reason, nullText(t.ConcurrencyKey), t.ConcurrencyLimit,
		jitter, by.Submitter,
	), pgx.RowTo[bool])
	if err == nil && !found[0] {
		return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	}
	return err
}

// TriggeredTask is the task of a triggered schedule.
type TriggeredTask struct {
	TaskID protocol.TaskID `json:"task_id"`
	// Existed is set if an earlier call or attempt with the same key created the task.
	Existed bool `json:"existed"`
}

var triggerKey = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

const triggerScheduleSQL = `SELECT outcome, task_id FROM leasehold.trigger_schedule($1, $2, $3, $4, $5)`

// TriggerSchedule creates the task schedule/NAME/trigger/KEY from a schedule's template, also while
// the schedule is paused. Repeating a key returns its task. The error wraps ErrInvalid,
// ErrNotFound, ErrTaskConflict if the key's task is another tenant's or owner's, or ErrRunLive if the overlap policy
// forbids another task now.
func (s *Store) TriggerSchedule(ctx context.Context, name, key string, by Actor) (TriggeredTask, error) {
	verb := fmt.Sprintf("trigger schedule %q", name)
	if err := requireField(triggerKey.MatchString(key), "key", "must be 1 to 64 letters, digits, '.', '_' or '-', and start with a letter or digit"); err != nil {
		return TriggeredTask{}, fmt.Errorf("%s: %w", verb, err)
	}
	if !scheduleName.MatchString(name) {
		return TriggeredTask{}, fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	}
	rows, err := query(ctx, s, retried(verb, triggerScheduleSQL, name, key, by.Name, by.Reason, by.Submitter), pgx.RowToStructByPos[struct {
		Outcome string
		TaskID  protocol.TaskID
	}])
	if err != nil {
		return TriggeredTask{}, err
	}
	switch row := rows[0]; row.Outcome {
	case "missing":
		return TriggeredTask{}, fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "conflict":
		return TriggeredTask{}, fmt.Errorf("%s: key %q was used by another tenant or owner: %w", verb, key, protocol.ErrTaskConflict)
	case "overlap":
		return TriggeredTask{}, scheduleOverlapError{name, row.TaskID}
	default:
		s.notifier.send(ChannelRuns)
		return TriggeredTask{TaskID: row.TaskID, Existed: row.Outcome == "exists"}, nil
	}
}

type scheduleOverlapError struct {
	name string
	task protocol.TaskID
}

func (e scheduleOverlapError) Error() string {
	return fmt.Sprintf("no task was created: %s is unfinished, and the overlap policy of schedule %q allows one task at a time", e.task, e.name)
}

func (scheduleOverlapError) Unwrap() error { return protocol.ErrRunLive }
