package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/taskspec"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type schedulesPage struct {
	frame

	Schedules []store.ScheduleView
	Next      string
	Partial   bool // read by the pager
}

type schedulePage struct {
	frame

	Schedule        store.ScheduleView
	Deadline, Delay time.Duration
}

func (c *Console) schedules(q *request) error {
	after, err := q.cursor()
	if err != nil {
		return err
	}
	page, err := c.Control.Schedules(q.Context(), store.Page{After: after})
	if err != nil {
		return err
	}
	q.show(http.StatusOK, "schedules", schedulesPage{q.frame("Schedules", "schedules"), page.Items, q.next(page.Next), page.Partial})
	return nil
}

func (c *Console) schedule(q *request) error {
	v, err := c.Control.GetSchedule(q.Context(), q.PathValue("name"))
	if err != nil {
		return err
	}
	q.show(http.StatusOK, "schedule", schedulePage{
		frame: q.frame("Schedule "+v.Name, "schedules"), Schedule: v,
		Deadline: time.Duration(v.DeadlineMS) * time.Millisecond, Delay: time.Duration(v.DelayMS) * time.Millisecond,
	})
	return nil
}

func (c *Console) createSchedule(q *request) (string, error) {
	field := func(name string) string { return strings.TrimSpace(q.PostFormValue(name)) }
	n := store.NewSchedule{
		Name: field("name"), Cron: field("cron"), TimeZone: field("time_zone"),
		Overlap: store.Overlap(field("overlap")), CatchUp: store.CatchUp(field("catch_up")),
	}
	if err := taskspec.ReadTemplate("task", strings.NewReader(q.PostFormValue("task")), &n); err != nil {
		return "", formError{err.Error()}
	}
	err := c.Control.CreateSchedule(q.Context(), n, q.by())
	if errors.Is(err, protocol.ErrConflict) {
		err = formError{err.Error()} // the name is taken; reloading the page would not help
	}
	return "/schedules/" + url.PathEscape(n.Name) + "?done=schedule_created", err
}

func (c *Console) pauseSchedule(q *request) (string, error) {
	name := q.PathValue("name")
	return "/schedules/" + url.PathEscape(name) + "?done=schedule_paused", c.Control.PauseSchedule(q.Context(), name, q.by())
}

func (c *Console) resumeSchedule(q *request) (string, error) {
	name := q.PathValue("name")
	return "/schedules/" + url.PathEscape(name) + "?done=schedule_resumed", c.Control.ResumeSchedule(q.Context(), name, q.by())
}

func (c *Console) deleteSchedule(q *request) (string, error) {
	return "/schedules?done=schedule_deleted", c.Control.DeleteSchedule(q.Context(), q.PathValue("name"), q.by())
}
