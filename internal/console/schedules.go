package console

import (
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/taskspec"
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
	// Jitter is the value of the form's field, and JitterText its description.
	Jitter, JitterText string
	// Template is the task file that the edit form starts with.
	Template string
	// TriggerKey makes a resubmitted form create no second task.
	TriggerKey string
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
	template, err := taskspec.FormatTemplate(v)
	if err != nil {
		return err
	}
	q.show(http.StatusOK, "schedule", schedulePage{
		frame: q.frame("Schedule "+v.Name, "schedules"), Schedule: v, Template: pretty(template), TriggerKey: strings.ToLower(rand.Text()),
		Deadline: time.Duration(v.DeadlineMS) * time.Millisecond, Delay: time.Duration(v.DelayMS) * time.Millisecond,
		Jitter: (time.Duration(v.JitterMS) * time.Millisecond).String(), JitterText: control.DescribeJitter(v),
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
	var err error
	if n.Jitter, err = control.ParseJitter(field("jitter")); err != nil {
		return "", err
	}
	err = c.Control.CreateSchedule(q.Context(), n, q.by())
	if errors.Is(err, protocol.ErrConflict) {
		err = formError{err.Error()} // the name is taken; reloading the page would not help
	}
	return "/schedules/" + url.PathEscape(n.Name) + "?done=schedule_created", err
}

func (c *Console) updateSchedule(q *request) (string, error) {
	// A field that the operator left alone must not undo another operator's change.
	changed := func(name string) string {
		if value := strings.TrimSpace(q.PostFormValue(name)); value != q.PostFormValue("seen_"+name) {
			return value
		}
		return ""
	}
	u := store.ScheduleUpdate{
		Name: q.PathValue("name"), Cron: changed("cron"), TimeZone: changed("time_zone"),
		Overlap: store.Overlap(changed("overlap")), CatchUp: store.CatchUp(changed("catch_up")),
	}
	if text := strings.TrimSpace(q.PostFormValue("jitter")); text != q.PostFormValue("seen_jitter") { // an emptied field removes it
		jitter, err := control.ParseJitter(text)
		if err != nil {
			return "", err
		}
		u.Jitter = &jitter
	}
	if q.PostForm.Has("task") {
		var n store.NewSchedule
		if err := taskspec.ReadTemplate("task", strings.NewReader(q.PostFormValue("task")), &n); err != nil {
			return "", formError{err.Error()}
		}
		u.Task, u.Deadline, u.Delay = &n.Task, n.Deadline, n.Delay
	}
	if u == (store.ScheduleUpdate{Name: u.Name}) {
		return "", formError{"At least one field must be given a new value."}
	}
	return "/schedules/" + url.PathEscape(u.Name) + "?done=schedule_updated", c.Control.UpdateSchedule(q.Context(), u, q.by())
}

func (c *Console) triggerSchedule(q *request) (string, error) {
	name := q.PathValue("name")
	task, err := c.Control.TriggerSchedule(q.Context(), name, q.PostFormValue("key"), q.by())
	if task.Existed {
		return "/schedules/" + url.PathEscape(name) + "?done=schedule_existed", err
	}
	return "/schedules/" + url.PathEscape(name) + "?done=schedule_started", err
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
