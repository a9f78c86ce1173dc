package client

import (
	"context"
	"net/url"

	"github.com/leasehold/leasehold/pkg/store"
)

type newSchedule struct {
	Name     string        `json:"name"`
	Cron     string        `json:"cron"`
	TimeZone string        `json:"time_zone,omitempty"`
	Overlap  store.Overlap `json:"overlap,omitempty"`
	CatchUp  store.CatchUp `json:"catch_up,omitempty"`
	Jitter   string        `json:"jitter,omitempty"`
	Task     taskTemplate  `json:"task"`
	Replace  bool          `json:"replace,omitempty"`
	Reason   string        `json:"reason,omitempty"`
}

type scheduleUpdate struct {
	Cron     string        `json:"cron,omitempty"`
	TimeZone string        `json:"time_zone,omitempty"`
	Overlap  store.Overlap `json:"overlap,omitempty"`
	CatchUp  store.CatchUp `json:"catch_up,omitempty"`
	Jitter   string        `json:"jitter,omitempty"`
	Task     *taskTemplate `json:"task,omitempty"`
	Reason   string        `json:"reason,omitempty"`
}

// taskTemplate replaces a task's times by durations.
type taskTemplate struct {
	newTask

	Deadline    string `json:"deadline"`
	AvailableAt string `json:"available_at"`
}

// CreateSchedule creates a schedule, or with n.Replace updates an existing one. It is idempotent
// and retries by itself. If the task's workflow is the built-in "plan", the server applies its data policy to the input.
// See [store.Store.CreateSchedule].
func (c *Client) CreateSchedule(ctx context.Context, n store.NewSchedule, by store.Actor) error {
	if err := n.Validate(); err != nil {
		return err
	}
	task := taskTemplate{newTask(n.Task), n.Deadline.String(), n.Delay.String()}
	body := newSchedule{n.Name, n.Cron, n.TimeZone, n.Overlap, n.CatchUp, "", task, n.Replace, by.Reason}
	if n.Jitter != 0 {
		body.Jitter = n.Jitter.String()
	}
	request := post(body, "schedules")
	request.repeat = true
	_, err := do[struct{}](ctx, c, request)
	return err
}

// UpdateSchedule changes parts of a schedule in place. See [store.Store.UpdateSchedule].
func (c *Client) UpdateSchedule(ctx context.Context, u store.ScheduleUpdate, by store.Actor) error {
	if err := u.Validate(); err != nil {
		return err
	}
	body := scheduleUpdate{Cron: u.Cron, TimeZone: u.TimeZone, Overlap: u.Overlap, CatchUp: u.CatchUp, Reason: by.Reason}
	if u.Jitter != nil {
		body.Jitter = u.Jitter.String()
	}
	if u.Task != nil {
		body.Task = &taskTemplate{newTask(*u.Task), u.Deadline.String(), u.Delay.String()}
	}
	_, err := do[struct{}](ctx, c, post(body, "schedules", u.Name, "update"))
	return err
}

// TriggerSchedule creates a task from a schedule's template, once for each key. It retries by
// itself. See [store.Store.TriggerSchedule].
func (c *Client) TriggerSchedule(ctx context.Context, name, key string, by store.Actor) (store.TriggeredTask, error) {
	request := post(map[string]string{"key": key, "reason": by.Reason}, "schedules", name, "trigger")
	request.repeat = true
	return do[store.TriggeredTask](ctx, c, request)
}

// ListSchedules returns up to p.Limit schedules, newest first.
func (c *Client) ListSchedules(ctx context.Context, p store.Page) ([]store.ScheduleView, error) {
	request := get("schedules")
	request.query = url.Values{}
	return collect[store.ScheduleView](ctx, c, request, paged(request.query, p))
}

// GetSchedule returns a schedule with its masked input.
func (c *Client) GetSchedule(ctx context.Context, name string) (store.ScheduleView, error) {
	return do[store.ScheduleView](ctx, c, get("schedules", name))
}

// PauseSchedule stops a schedule from creating tasks.
func (c *Client) PauseSchedule(ctx context.Context, name string, by store.Actor) error {
	return c.changeSchedule(ctx, name, "pause", by)
}

// ResumeSchedule continues a paused schedule at its next future tick.
func (c *Client) ResumeSchedule(ctx context.Context, name string, by store.Actor) error {
	return c.changeSchedule(ctx, name, "resume", by)
}

// DeleteSchedule removes a schedule and keeps its tasks.
func (c *Client) DeleteSchedule(ctx context.Context, name string, by store.Actor) error {
	return c.changeSchedule(ctx, name, "delete", by)
}

func (c *Client) changeSchedule(ctx context.Context, name, action string, by store.Actor) error {
	_, err := do[struct{}](ctx, c, post(map[string]string{"reason": by.Reason}, "schedules", name, action))
	return err
}
