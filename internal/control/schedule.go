package control

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"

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

// CreateSchedule validates a schedule, encrypts the sensitive fields of its plan and stores it.
func (s *Service) CreateSchedule(ctx context.Context, n store.NewSchedule, by store.Actor) error {
	if problems := taskspec.Problems(n.Validate()); len(problems) > 0 {
		return invalidField(problems[0].Field, problems[0].Cause)
	}
	if err := checkUnmasked(n.Task); n.Replace && err != nil {
		return err
	}
	// Schedule names are unique across tenants. Replace is kept only for a schedule that the caller may
	// access, so that another tenant's schedule gives a conflict and is not overwritten.
	_, absent := s.admitSchedule(ctx, n.Name)
	if err := ignoreAbsent(absent); err != nil {
		return err
	}
	n.Replace = n.Replace && absent == nil
	if err := s.prepareTemplate(ctx, n.Name, &n.Task); err != nil {
		return err
	}
	return s.store.CreateSchedule(unlimited(ctx), n, by)
}

// UpdateSchedule changes a schedule in place. A new template is encrypted with the current data
// policy and keys.
func (s *Service) UpdateSchedule(ctx context.Context, u store.ScheduleUpdate, by store.Actor) error {
	if problems := taskspec.Problems(u.Validate()); len(problems) > 0 {
		return invalidField(problems[0].Field, problems[0].Cause)
	}
	open, err := s.admitSchedule(ctx, u.Name)
	if err != nil {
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
	return s.store.UpdateSchedule(open, u, by)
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
	limited := IsLimited(ctx)
	ctx, err := s.admitSchedule(ctx, name)
	if err != nil {
		return store.TriggeredTask{}, err
	}
	task, err := s.store.TriggerSchedule(ctx, name, key, by)
	if err == nil {
		s.logTriggered(ctx, task, by)
	}
	if limited && errors.Is(err, protocol.ErrRunLive) { // err names the task; see hideForeignTasks
		err = fmt.Errorf("trigger schedule %q: %w, and the overlap policy allows one at a time", name, protocol.ErrRunLive)
	}
	return task, err
}

// GetSchedule returns a schedule. Its input is masked like that of its last tasks.
func (s *Service) GetSchedule(ctx context.Context, name string) (store.ScheduleView, error) {
	tenants := callerOf(ctx).Tenants
	ctx, err := s.admitSchedule(ctx, name)
	if err != nil {
		return store.ScheduleView{}, err
	}
	v, err := s.store.GetSchedule(ctx, name)
	if err != nil {
		return v, err
	}
	v.WorkerWarning = s.WorkerWarnings(ctx, store.NewTask{Workflow: v.Workflow, Queue: v.Queue, Input: v.Input})[0]
	last := []store.RunView{{TaskID: v.LastTaskID, Input: v.Input}, {TaskID: v.TriggeredTaskID, Input: v.Input}}
	private, err := s.privateRuns(ctx, last)
	if err != nil {
		return store.ScheduleView{}, err
	}
	named, err := s.rules.InputIsHidden(ctx, v.Workflow, v.Input, s.privateTools)
	if err != nil {
		return store.ScheduleView{}, err
	}
	// A purged task no longer shows whether it had hidden fields.
	purged := v.LastTaskID != "" && v.LastStatus == "" || v.TriggeredTaskID != "" && v.TriggeredStatus == ""
	v.Input = maskDocument(v.Input, named || private(last[0]) || private(last[1]) || purged && len(s.privateTools) > 0)
	list := []store.ScheduleView{v}
	err = s.hideForeignTasks(ctx, tenants, list)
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
	ctx, err := s.admitSchedule(ctx, name)
	if err != nil {
		return err
	}
	return s.logInput(ctx, s.store.PauseSchedule(ctx, name, by), "pause", by, slog.String("schedule", name))
}

// ResumeSchedule continues a paused schedule at its next future tick.
func (s *Service) ResumeSchedule(ctx context.Context, name string, by store.Actor) error {
	ctx, err := s.admitSchedule(ctx, name)
	if err != nil {
		return err
	}
	return s.logInput(ctx, s.store.ResumeSchedule(ctx, name, by), "resume", by, slog.String("schedule", name))
}

// DeleteSchedule removes a schedule and keeps its tasks.
func (s *Service) DeleteSchedule(ctx context.Context, name string, by store.Actor) error {
	ctx, err := s.admitSchedule(ctx, name)
	if err != nil {
		return err
	}
	return s.store.DeleteSchedule(ctx, name, by)
}
