package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

var errNoSchedules = lacksRight("schedules", "manage schedules")

// asCaller returns the actor of a change to a schedule. For a submitter, the database checks the owner again under its lock.
func asCaller(ctx context.Context, by store.Actor) store.Actor {
	by.Submitter = callerOf(ctx).submitter
	return by
}

// admitSchedule checks that the schedule belongs to one of the caller's tenants, and that a submitter owns it.
func (s *Service) admitSchedule(ctx context.Context, name string) error {
	if !IsLimited(ctx) {
		return nil
	}
	_, err := s.findSchedule(ctx, name)
	return err
}

// admitTemplate is admitSchedule for an action that leads to tasks of the stored template. That may be beyond a submitter's limits,
// because an operator has written it or the limits have changed.
func (s *Service) admitTemplate(ctx context.Context, name string) error {
	if !IsLimited(ctx) {
		return nil
	}
	v, err := s.findSchedule(ctx, name)
	if err != nil || templateIsInScope(ctx, v) {
		return err
	}
	return forbidden("the task of schedule %q is beyond this token's workflows or tools: replace the task first", name)
}

func templateIsInScope(ctx context.Context, v store.ScheduleView) bool {
	c := callerOf(ctx)
	return c.Workflows.Allows(v.Workflow) && c.checkTools(v.Workflow, v.Input) == nil
}

// findSchedule reports a schedule that the caller may not access exactly like one that does not exist.
func (s *Service) findSchedule(ctx context.Context, name string) (store.ScheduleView, error) {
	c := callerOf(ctx)
	if c.submitter && !c.SchedulesOwn {
		return store.ScheduleView{}, errNoSchedules
	}
	v, err := s.store.GetSchedule(unlimited(ctx), name)
	if errors.Is(err, protocol.ErrNotFound) || err == nil && (!c.Tenants.Allows(v.Tenant) || c.submitter && v.Owner != c.name) {
		return store.ScheduleView{}, fmt.Errorf("schedule %q: %w", name, protocol.ErrNotFound)
	}
	return v, err
}

// scopedSchedules is ListSchedules for a limited caller.
func (s *Service) scopedSchedules(ctx context.Context, p store.Page) ([]store.ScheduleView, error) {
	c, owner := callerOf(ctx), ""
	if c.submitter {
		if !c.SchedulesOwn {
			return nil, errNoSchedules
		}
		owner = c.name
	}
	list, err := scopedList[store.ScheduleView]{
		read: func(p store.Page) (Page[store.ScheduleView], error) {
			return ReadPage(p, ScheduleCursor, func(p store.Page) ([]store.ScheduleView, error) {
				return s.store.ListSchedulesOf(unlimited(ctx), owner, p)
			})
		},
		keep: keepTenants(c.Tenants, func(v store.ScheduleView) string { return v.Tenant }), position: ScheduleCursor, lastID: lastName,
	}.fill(p)
	if err != nil {
		return nil, err
	}
	return list, s.hideForeignTasks(ctx, list)
}

// hideForeignTasks clears a schedule's last tasks unless they are the caller's. A schedule can change
// its tenant and its owner, and it inherits the last tasks of a deleted schedule of the same name.
func (s *Service) hideForeignTasks(ctx context.Context, list []store.ScheduleView) error {
	c := callerOf(ctx)
	if !c.limited {
		return nil
	}
	var tasks []protocol.TaskID
	for _, v := range list {
		tasks = append(tasks, v.LastTaskID, v.TriggeredTaskID)
	}
	found, err := dbquery.ReadScopes(unlimited(ctx), s.store.Pool(), tasks, nil)
	shown := map[protocol.TaskID]bool{}
	for _, task := range found {
		shown[task.TaskID] = c.Tenants.Allows(task.Tenant) && (!c.submitter || c.owns(task))
	}
	for i := range list {
		v := &list[i]
		if !shown[v.LastTaskID] {
			v.LastTaskID, v.LastStatus = "", ""
		}
		if !shown[v.TriggeredTaskID] {
			v.TriggeredTaskID, v.TriggeredStatus = "", ""
		}
	}
	return err
}
