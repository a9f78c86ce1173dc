package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// newTask is a task to be created. Its id is what makes the call safe to repeat: the
// same definition again is answered with the run that there is.
type newTask struct {
	TaskID      string          `json:"task_id" minLength:"1" maxLength:"200" doc:"Yours, and unique: asked again with the same definition, the existing run is answered."`
	Tenant      string          `json:"tenant_id,omitempty" doc:"default: default"`
	Workflow    string          `json:"workflow" minLength:"1"`
	Queue       string          `json:"queue,omitempty" doc:"default: default"`
	Input       json.RawMessage `json:"input,omitempty"`
	Priority    int             `json:"priority,omitempty" minimum:"-32768" maximum:"32767" doc:"lower runs first"`
	MaxAttempts int             `json:"max_attempts,omitempty" minimum:"0" maximum:"1000" doc:"default: 10"`
	Deadline    *time.Time      `json:"deadline,omitempty"`
	AvailableAt *time.Time      `json:"available_at,omitempty"`
	TraceParent string          `json:"traceparent,omitempty" doc:"W3C traceparent of the caller"`
}

func (t newTask) store() store.NewTask {
	out := store.NewTask{
		TaskID: protocol.TaskID(t.TaskID), Tenant: t.Tenant, Workflow: t.Workflow, Queue: t.Queue, Input: t.Input,
		Priority: t.Priority, MaxAttempts: t.MaxAttempts, TraceParent: t.TraceParent,
	}
	if t.Deadline != nil {
		out.Deadline = *t.Deadline
	}
	if t.AvailableAt != nil {
		out.AvailableAt = *t.AvailableAt
	}
	return out
}

func (a *API) taskCreateRoutes() {
	register(a, access.Operator, huma.Operation{
		OperationID: "create-task", Method: http.MethodPost, Path: "/tasks", Summary: "Create a task and its first run", Tags: []string{"tasks"},
		DefaultStatus: http.StatusOK,
		Description:   "Safe to repeat with the same task_id and definition. Another definition under a known id is a conflict.",
	}, func(ctx context.Context, in *struct{ Body newTask }) (*body[createdTask], error) {
		list, err := a.create(ctx, []newTask{in.Body})
		if err != nil {
			return nil, err
		}
		if p := list[0].Problem; p != nil {
			return nil, p
		}
		return answer(list[0], nil)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "create-tasks", Method: http.MethodPost, Path: "/task-batches", Summary: "Create many tasks in one call", Tags: []string{"tasks"},
		DefaultStatus: http.StatusOK,
		Description:   "Each is judged by itself: the answer has one entry for each, in the same order.",
	}, func(ctx context.Context, in *struct {
		Body struct {
			Tasks []newTask `json:"tasks" minItems:"1" maxItems:"1000"`
		}
	},
	) (*body[list[createdTask]], error) {
		items, err := a.create(ctx, in.Body.Tasks)
		return answer(list[createdTask]{Items: items}, err)
	})
}

func (a *API) create(ctx context.Context, tasks []newTask) ([]createdTask, error) {
	in := make([]store.NewTask, len(tasks))
	for i, t := range tasks {
		in[i] = t.store()
	}
	if a.Prepare != nil {
		if err := a.Prepare(ctx, in); err != nil {
			return nil, wrong("body", err.Error())
		}
	}
	got, err := a.Control.CreateTasks(ctx, by(ctx, ""), in)
	if err != nil {
		return nil, err
	}
	out := make([]createdTask, len(got))
	for i, c := range got {
		out[i] = createdTask{TaskID: string(c.TaskID), Existed: c.Existed}
		if c.Err != nil {
			err := a.problem(ctx, "create-task", c.Err)
			p, ok := err.(*huma.ErrorModel) //nolint:errorlint // problem made it
			if !ok {
				return nil, fmt.Errorf("create task %s: %w", c.TaskID, c.Err)
			}
			out[i].Problem = p
			continue
		}
		out[i].RunID = c.RunID.String()
	}
	return out, nil
}
