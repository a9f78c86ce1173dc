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
	Task     taskTemplate  `json:"task"`
	Reason   string        `json:"reason,omitempty"`
}

// taskTemplate replaces a task's times by durations.
type taskTemplate struct {
	newTask

	Deadline    string `json:"deadline"`
	AvailableAt string `json:"available_at"`
}

// CreateSchedule creates a schedule. It is idempotent and retries by itself. The server applies
// its data policy to a plan. See [store.Store.CreateSchedule].
func (c *Client) CreateSchedule(ctx context.Context, n store.NewSchedule, by store.Actor) error {
	if err := n.Validate(); err != nil {
		return err
	}
	task := taskTemplate{newTask(n.Task), n.Deadline.String(), n.Delay.String()}
	request := post(newSchedule{n.Name, n.Cron, n.TimeZone, n.Overlap, n.CatchUp, task, by.Reason}, "schedules")
	request.repeat = true
	_, err := do[struct{}](ctx, c, request)
	return err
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
