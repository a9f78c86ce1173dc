package control

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control/taskspec"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Preparer returns the plan checks and the encryption of a configuration.
func Preparer(ctx context.Context, cfg *config.Config) (p taskspec.Preparer, err error) {
	for _, t := range cfg.Tools {
		p.Tools = append(p.Tools, t.Name)
	}
	p.CheckRequest = func(name string, draft []byte) error {
		tool, _ := cfg.Tool(name)
		return tool.CheckDraft(draft)
	}
	p.CheckAgents = len(cfg.Models) > 0
	p.Sealer, err = cfg.Sealer(ctx)
	return p, err
}

// ParseJitter reads a schedule's jitter. An empty text means none.
func ParseJitter(text string) (time.Duration, error) {
	d, err := protocol.ParseDuration(cmp.Or(text, "0s"))
	return d, require(err == nil, "jitter", "must be a duration such as 10m")
}

// DescribeJitter returns a schedule's jitter with its offset, or "" if it has none.
func DescribeJitter(v store.ScheduleView) string {
	if v.JitterMS == 0 {
		return ""
	}
	return fmt.Sprintf("%s, which delays each tick by %s", time.Duration(v.JitterMS)*time.Millisecond, time.Duration(v.OffsetMS)*time.Millisecond)
}

// CreateSchedule validates a schedule, encrypts the sensitive fields of its plan and stores it.
func (s *Service) CreateSchedule(ctx context.Context, n store.NewSchedule, by store.Actor) error {
	if problems := taskspec.Problems(n.Validate()); len(problems) > 0 {
		return invalidField(problems[0].Field, problems[0].Cause)
	}
	if err := checkUnmasked(n.Task); n.Replace && err != nil {
		return err
	}
	// Schedule names are unique across tenants and owners. Replace is kept only for a schedule that the caller may
	// access, so that another's schedule gives a conflict and is not overwritten.
	absent := s.admitSchedule(ctx, n.Name)
	if err := ignoreAbsent(absent); err != nil {
		return err
	}
	n.Replace = n.Replace && absent == nil
	if err := s.prepareTemplate(ctx, n.Name, &n.Task); err != nil {
		return err
	}
	return s.store.CreateSchedule(unlimited(ctx), n, asCaller(ctx, by))
}

// UpdateSchedule changes a schedule in place. A new template is encrypted with the current data
// policy and keys.
func (s *Service) UpdateSchedule(ctx context.Context, u store.ScheduleUpdate, by store.Actor) error {
	if problems := taskspec.Problems(u.Validate()); len(problems) > 0 {
		return invalidField(problems[0].Field, problems[0].Cause)
	}
	admit := s.admitSchedule
	if u.Task == nil {
		admit = s.admitTemplate
	}
	if err := admit(ctx, u.Name); err != nil {
		return err
	}
	if u.Task != nil {
		if err := checkUnmasked(*u.Task); err != nil {
			return err
		}
		u.Task = new(*u.Task) // the caller's task is not changed
		if err := s.prepareTemplate(ctx, u.Name, u.Task); err != nil {
			return err
		}
	}
	return s.store.UpdateSchedule(unlimited(ctx), u, asCaller(ctx, by))
}

// checkUnmasked keeps an edited copy of the displayed input from replacing a secret by its mask.
func checkUnmasked(t store.NewTask) error {
	return require(!bytes.Contains(t.Input, []byte(`"$masked"`)), "task.input", "contains a masked value; write the real value in its place")
}

func (s *Service) prepareTemplate(ctx context.Context, name string, t *store.NewTask) error {
	t.TaskID = "" // a template's id is ignored
	if err := AdmitNewTask(ctx, t); err != nil {
		return err
	}
	cfg, err := s.options.Config()
	if err != nil {
		return err
	}
	preparer, err := Preparer(ctx, cfg)
	if err != nil {
		return err
	}
	// All tasks of the schedule share the ciphertext, which is bound to this id.
	t.TaskID = protocol.TaskID("schedule/" + name)
	if problems := taskspec.Problems(preparer.Prepare(t)); len(problems) > 0 {
		return invalidField("task."+problems[0].Field, problems[0].Cause)
	}
	return nil
}

// TriggerSchedule creates a task from a schedule's template, once for each key.
func (s *Service) TriggerSchedule(ctx context.Context, name, key string, by store.Actor) (store.TriggeredTask, error) {
	if err := s.admitTemplate(ctx, name); err != nil {
		return store.TriggeredTask{}, err
	}
	task, err := s.store.TriggerSchedule(unlimited(ctx), name, key, asCaller(ctx, by))
	if err == nil {
		s.logTriggered(unlimited(ctx), task, by)
	}
	if IsLimited(ctx) && errors.Is(err, protocol.ErrRunLive) { // err names the task; see hideForeignTasks
		err = fmt.Errorf("trigger schedule %q: %w, and the overlap policy allows one at a time", name, protocol.ErrRunLive)
	}
	return task, err
}

// GetSchedule returns a schedule. Its input is masked like that of its last tasks.
func (s *Service) GetSchedule(ctx context.Context, name string) (store.ScheduleView, error) {
	v, err := s.findSchedule(ctx, name)
	if err != nil {
		return v, err
	}
	v.WorkerWarning = s.WorkerWarnings(ctx, store.NewTask{Workflow: v.Workflow, Queue: v.Queue, Input: v.Input})[0]
	last := []store.RunView{{TaskID: v.LastTaskID, Input: v.Input}, {TaskID: v.TriggeredTaskID, Input: v.Input}}
	private, err := s.privateRuns(unlimited(ctx), last)
	if err != nil {
		return store.ScheduleView{}, err
	}
	named, err := s.rules.InputIsHidden(unlimited(ctx), v.Workflow, v.Input, s.privateTools)
	if err != nil {
		return store.ScheduleView{}, err
	}
	// A purged task no longer shows whether it had hidden fields.
	purged := v.LastTaskID != "" && v.LastStatus == "" || v.TriggeredTaskID != "" && v.TriggeredStatus == ""
	if templateIsInScope(ctx, v) {
		v.Input = maskDocument(v.Input, named || private(last[0]) || private(last[1]) || purged && len(s.privateTools) > 0)
	} else {
		v.Input = nil
	}
	list := []store.ScheduleView{v}
	err = s.hideForeignTasks(ctx, list)
	return list[0], err
}

// ListSchedules returns up to p.Limit schedules without their input, newest first.
func (s *Service) ListSchedules(ctx context.Context, p store.Page) ([]store.ScheduleView, error) {
	if IsLimited(ctx) {
		return s.scopedSchedules(ctx, p)
	}
	return s.store.ListSchedules(ctx, p)
}

// Schedules returns a page of schedules, newest first.
func (s *Service) Schedules(ctx context.Context, p store.Page) (Page[store.ScheduleView], error) {
	return ReadPage(p, ScheduleCursor, func(p store.Page) ([]store.ScheduleView, error) { return s.ListSchedules(ctx, p) })
}

// ScheduleCursor returns the position after v.
func ScheduleCursor(v store.ScheduleView) store.Cursor {
	return store.Cursor{At: v.CreatedAt, ID: v.Name}
}

// PauseSchedule stops a schedule from creating tasks.
func (s *Service) PauseSchedule(ctx context.Context, name string, by store.Actor) error {
	if err := s.admitSchedule(ctx, name); err != nil {
		return err
	}
	by, ctx = asCaller(ctx, by), unlimited(ctx)
	return s.logInput(ctx, s.store.PauseSchedule(ctx, name, by), "pause", by, slog.String("schedule", name))
}

// ResumeSchedule continues a paused schedule at its next future tick.
func (s *Service) ResumeSchedule(ctx context.Context, name string, by store.Actor) error {
	if err := s.admitTemplate(ctx, name); err != nil {
		return err
	}
	by, ctx = asCaller(ctx, by), unlimited(ctx)
	return s.logInput(ctx, s.store.ResumeSchedule(ctx, name, by), "resume", by, slog.String("schedule", name))
}

// DeleteSchedule removes a schedule and keeps its tasks.
func (s *Service) DeleteSchedule(ctx context.Context, name string, by store.Actor) error {
	if err := s.admitSchedule(ctx, name); err != nil {
		return err
	}
	return s.store.DeleteSchedule(unlimited(ctx), name, asCaller(ctx, by))
}
