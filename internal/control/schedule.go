package control

import (
	"context"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/taskspec"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Preparer returns the plan checks and the encryption of a configuration.
func Preparer(ctx context.Context, cfg *config.Config) (p taskspec.Preparer, err error) {
	for _, t := range cfg.Tools {
		p.Tools = append(p.Tools, t.Name)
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
	cfg, err := s.options.Config()
	if err != nil {
		return err
	}
	preparer, err := Preparer(ctx, cfg)
	if err != nil {
		return err
	}
	// All tasks of the schedule share the ciphertext, which is bound to this id.
	n.Task.TaskID = protocol.TaskID("schedule/" + n.Name)
	if problems := taskspec.Problems(preparer.Prepare(&n.Task)); len(problems) > 0 {
		return invalidField("task."+problems[0].Field, problems[0].Cause)
	}
	return s.store.CreateSchedule(ctx, n, by)
}

// GetSchedule returns a schedule. Its input is masked like that of its last task.
func (s *Service) GetSchedule(ctx context.Context, name string) (store.ScheduleView, error) {
	v, err := s.store.GetSchedule(ctx, name)
	if err != nil {
		return v, err
	}
	masked, err := s.maskRuns(ctx, []store.RunView{{TaskID: v.LastTaskID, Input: v.Input}})
	if err != nil {
		return store.ScheduleView{}, err
	}
	v.Input = masked[0].Input
	return v, nil
}

// ListSchedules returns up to p.Limit schedules without their input, newest first.
func (s *Service) ListSchedules(ctx context.Context, p store.Page) ([]store.ScheduleView, error) {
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
	return s.store.PauseSchedule(ctx, name, by)
}

// ResumeSchedule continues a paused schedule at its next future tick.
func (s *Service) ResumeSchedule(ctx context.Context, name string, by store.Actor) error {
	return s.store.ResumeSchedule(ctx, name, by)
}

// DeleteSchedule removes a schedule and keeps its tasks.
func (s *Service) DeleteSchedule(ctx context.Context, name string, by store.Actor) error {
	return s.store.DeleteSchedule(ctx, name, by)
}
