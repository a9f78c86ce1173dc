package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/taskspec"
	"github.com/leasehold/leasehold/pkg/store"
)

// newSchedule defines a schedule.
type newSchedule struct {
	Name     string          `json:"name"`
	Cron     string          `json:"cron" example:"30 2 * * *"`
	TimeZone string          `json:"time_zone,omitempty" doc:"IANA name; default: UTC"`
	Overlap  store.Overlap   `json:"overlap,omitempty" doc:"allow (default), skip or wait"`
	CatchUp  store.CatchUp   `json:"catch_up,omitempty" doc:"latest (default), all or none"`
	Jitter   string          `json:"jitter,omitempty" example:"10m" doc:"Delays every tick by one offset below this duration, from a hash of the name. At most 24h."`
	Task     json.RawMessage `json:"task" doc:"A task as for create-task. task_id is ignored; deadline and available_at are durations such as 10m."`
	Replace  bool            `json:"replace,omitempty" doc:"Update an existing schedule to this definition."`
	Reason   string          `json:"reason,omitempty" maxLength:"2000"`
}

// scheduleUpdate changes a schedule. Absent fields keep their values.
type scheduleUpdate struct {
	Cron     string          `json:"cron,omitempty" example:"30 2 * * *"`
	TimeZone string          `json:"time_zone,omitempty" doc:"IANA name"`
	Overlap  store.Overlap   `json:"overlap,omitempty" doc:"allow, skip or wait"`
	CatchUp  store.CatchUp   `json:"catch_up,omitempty" doc:"latest, all or none"`
	Jitter   string          `json:"jitter,omitempty" example:"10m" doc:"0s removes it"`
	Task     json.RawMessage `json:"task,omitempty" doc:"Replaces the whole template. See create-schedule."`
	Reason   string          `json:"reason,omitempty" maxLength:"2000"`
}

type scheduleTrigger struct {
	Key    string `json:"key" example:"backfill-1" doc:"Identifies this request. The task's id is schedule/NAME/trigger/KEY."`
	Reason string `json:"reason,omitempty" maxLength:"2000"`
}

type scheduleRequest[T any] struct {
	Name string `path:"name"`
	Body T
}

type scheduleChange struct {
	Reason string `json:"reason,omitempty" maxLength:"2000" doc:"Recorded in the audit log with your name."`
}

func (a *API) scheduleRoutes() {
	tags := []string{"schedules"}
	register(a, access.Operator, huma.Operation{
		OperationID: "create-schedule", Method: http.MethodPost, Path: "/schedules", Summary: "Create a schedule", Tags: tags,
		Description: "Safe to repeat with the same definition. A different definition under an existing name is a conflict, unless replace is set. " +
			"A submitter needs schedules=own for this and the other routes of schedules, and finds only its own. Another's name is always a conflict.",
	}, a.createSchedule)
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-schedules", Method: http.MethodGet, Path: "/schedules", Summary: "List schedules, the newest first", Tags: tags,
	}, func(ctx context.Context, in *struct {
		Earlier
		Paging
	},
	) (*body[list[store.ScheduleView]], error) {
		page, err := in.page(in.Before)
		if err != nil {
			return nil, err
		}
		return paged(a.Control.Schedules(ctx, page))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "get-schedule", Method: http.MethodGet, Path: "/schedules/{name}", Summary: "Get a schedule with its input", Tags: tags,
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *struct {
		Name string `path:"name"`
	},
	) (*body[store.ScheduleView], error) {
		return answer(a.Control.GetSchedule(ctx, in.Name))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "update-schedule", Method: http.MethodPost, Path: "/schedules/{name}/update", Summary: "Change a schedule in place", Tags: tags,
		Description: "Absent fields keep their values. The pause, the counters and due ticks are kept.",
		Errors:      []int{http.StatusNotFound},
	}, a.updateSchedule)
	register(a, access.Operator, huma.Operation{
		OperationID: "trigger-schedule", Method: http.MethodPost, Path: "/schedules/{name}/trigger", Summary: "Create a schedule's task now", Tags: tags,
		Description: "Safe to repeat with the same key. The problem is run-live if the overlap policy forbids another task now.",
		Errors:      []int{http.StatusNotFound, http.StatusConflict},
	}, func(ctx context.Context, in *scheduleRequest[scheduleTrigger]) (*body[store.TriggeredTask], error) {
		return answer(a.Control.TriggerSchedule(ctx, in.Name, in.Body.Key, by(ctx, in.Body.Reason)))
	})
	action := func(verb, summary string, act func(context.Context, string, store.Actor) error) {
		register(a, access.Operator, huma.Operation{
			OperationID: verb + "-schedule", Method: http.MethodPost, Path: "/schedules/{name}/" + verb, Summary: summary, Tags: tags,
			Errors: []int{http.StatusNotFound},
		}, func(ctx context.Context, in *scheduleRequest[scheduleChange]) (*body[done], error) {
			return doneResponse(act(ctx, in.Name, by(ctx, in.Body.Reason)))
		})
	}
	action("pause", "Stop a schedule from creating tasks", a.Control.PauseSchedule)
	action("resume", "Continue a paused schedule at its next future tick", a.Control.ResumeSchedule)
	action("delete", "Delete a schedule and keep its tasks", a.Control.DeleteSchedule)
}

func (a *API) createSchedule(ctx context.Context, in *body[newSchedule]) (*body[done], error) {
	b := in.Body
	n := store.NewSchedule{Name: b.Name, Cron: b.Cron, TimeZone: b.TimeZone, Overlap: b.Overlap, CatchUp: b.CatchUp, Replace: b.Replace}
	if err := parseTemplate(b.Task, &n); err != nil {
		return nil, err
	}
	var err error
	if n.Jitter, err = control.ParseJitter(b.Jitter); err != nil {
		return nil, err
	}
	return a.scheduleDone(ctx, &n.Task, a.Control.CreateSchedule(ctx, n, by(ctx, b.Reason)))
}

func (a *API) updateSchedule(ctx context.Context, in *scheduleRequest[scheduleUpdate]) (*body[done], error) {
	b := in.Body
	u := store.ScheduleUpdate{Name: in.Name, Cron: b.Cron, TimeZone: b.TimeZone, Overlap: b.Overlap, CatchUp: b.CatchUp}
	if b.Jitter != "" {
		jitter, err := control.ParseJitter(b.Jitter)
		if err != nil {
			return nil, err
		}
		u.Jitter = &jitter
	}
	if len(b.Task) > 0 {
		var n store.NewSchedule
		if err := parseTemplate(b.Task, &n); err != nil {
			return nil, err
		}
		u.Task, u.Deadline, u.Delay = &n.Task, n.Deadline, n.Delay
	}
	return a.scheduleDone(ctx, u.Task, a.Control.UpdateSchedule(ctx, u, by(ctx, b.Reason)))
}

// scheduleDone adds a warning if no worker serves the new template, which may be nil.
func (a *API) scheduleDone(ctx context.Context, template *store.NewTask, err error) (*body[done], error) {
	if err != nil || template == nil {
		return doneResponse(err)
	}
	return answer(done{Done: true, Warning: a.Control.WorkerWarnings(ctx, *template)[0]}, nil)
}

func parseTemplate(task json.RawMessage, n *store.NewSchedule) error {
	if problems := taskspec.Problems(taskspec.ParseTemplate(task, n)); len(problems) > 0 {
		return invalidField(strings.TrimSuffix("body.task."+problems[0].Field, "."), problems[0].Cause)
	}
	return nil
}
