package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/control/taskspec"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// maxTaskBody leaves room for the other fields beside the largest input.
	maxTaskBody   = protocol.MaxInputBytes + 1<<20
	maxBatchTasks = 1000
)

// newTask is a task to create. Package taskspec parses it, so this type only serves the OpenAPI document.
type newTask struct {
	TaskID      string          `json:"task_id" minLength:"1" maxLength:"200" doc:"A unique id of your choice. Repeating the same definition returns the existing run."`
	Tenant      string          `json:"tenant_id,omitempty" doc:"default: default, or the tenant of a token that is limited to one"`
	Workflow    string          `json:"workflow" minLength:"1"`
	Queue       string          `json:"queue,omitempty" doc:"default: default"`
	Input       json.RawMessage `json:"input,omitempty"`
	Priority    int             `json:"priority,omitempty" minimum:"-2147483648" maximum:"2147483647" doc:"lower runs first"`
	MaxAttempts int             `json:"max_attempts,omitempty" minimum:"0" maximum:"1000000" doc:"default: 10"`
	Deadline    *time.Time      `json:"deadline,omitempty"`
	AvailableAt *time.Time      `json:"available_at,omitempty"`
	TraceParent string          `json:"traceparent,omitempty" doc:"W3C traceparent of the caller"`
	Labels      protocol.Labels `json:"labels,omitempty" maxProperties:"32" doc:"for filtering lists; a task that exists keeps its own"`

	ConcurrencyKey   string `json:"concurrency_key,omitempty" maxLength:"200" doc:"At most concurrency_limit runs with this key are in progress at once."`
	ConcurrencyLimit int    `json:"concurrency_limit,omitempty" minimum:"1" maximum:"10000" doc:"default: 1; needs a concurrency_key"`
}

type taskBatch struct {
	Tasks []newTask `json:"tasks" minItems:"1" maxItems:"1000"`
}

// rawJSON is a request whose body huma leaves unparsed. huma's parser would accept duplicate fields, and would build a
// tree many times the size of a large input.
type rawJSON struct {
	ContentType string `header:"Content-Type" hidden:"true"`
	RawBody     []byte
}

func (in *rawJSON) text() ([]byte, error) {
	media, _, _ := mime.ParseMediaType(in.ContentType)
	if in.ContentType != "" && media != "application/json" && !strings.HasSuffix(media, "+json") {
		return nil, huma.Error415UnsupportedMediaType("send Content-Type: application/json")
	}
	text := bytes.TrimPrefix(in.RawBody, []byte("\ufeff"))
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, &struct{}{})); ok {
		line := 1 + bytes.Count(text[:syntax.Offset], []byte("\n"))
		return nil, huma.Error400BadRequest(fmt.Sprintf("line %d: invalid JSON: %v", line, syntax))
	}
	return text, nil
}

// registerCreate adds a route whose body is documented as a B and parsed by f.
func registerCreate[B, O any](a *API, o huma.Operation, f func(context.Context, []byte) (O, error)) {
	o.Method, o.DefaultStatus, o.Tags = http.MethodPost, http.StatusOK, []string{"tasks"}
	o.MaxBodyBytes, o.BodyReadTimeout = maxTaskBody, callTimeout
	register(a, access.Operator, o, func(ctx context.Context, in *rawJSON) (*body[O], error) {
		text, err := in.text()
		if err != nil {
			return nil, err
		}
		return answer(f(ctx, text))
	})
	doc := a.huma.OpenAPI()
	doc.Paths[Prefix+o.Path].Post.RequestBody.Content = map[string]*huma.MediaType{
		"application/json": {Schema: doc.Components.Schemas.Schema(reflect.TypeFor[B](), true, "")},
	}
}

func (a *API) taskCreateRoutes() {
	registerCreate[newTask](a, huma.Operation{
		OperationID: "create-task", Path: "/tasks", Summary: "Create a task and its first run",
		Description: "Safe to repeat with the same task_id and definition. A different definition under an existing id is a conflict.",
	}, func(ctx context.Context, text []byte) (createdTask, error) {
		t, err := parseTask("body", text)
		if err != nil {
			return createdTask{}, err
		}
		items, err := a.create(ctx, []store.NewTask{t})
		if err != nil {
			return createdTask{}, err
		}
		if p := items[0].Problem; p != nil {
			return createdTask{}, p
		}
		return items[0], nil
	})
	registerCreate[taskBatch](a, huma.Operation{
		OperationID: "create-tasks", Path: "/task-batches", Summary: "Create many tasks in one call",
		Description: "The response has one entry for each task, in the same order. A malformed task or plan fails the whole request.",
	}, func(ctx context.Context, text []byte) (out list[createdTask], err error) {
		tasks, err := parseBatch(text)
		if err == nil {
			out.Items, err = a.create(ctx, tasks)
		}
		return out, err
	})
}

func parseTask(location string, text []byte) (store.NewTask, error) {
	t, err := taskspec.Parse(text)
	if err == nil {
		return t, nil
	}
	const status = http.StatusUnprocessableEntity
	out := &huma.ErrorModel{Type: ProblemType + typeInvalid, Status: status, Title: http.StatusText(status), Detail: "validation failed"}
	for _, p := range taskspec.Problems(err) {
		out.Add(&huma.ErrorDetail{Location: strings.TrimSuffix(location+"."+p.Field, "."), Message: p.Cause})
	}
	return t, out
}

func parseBatch(text []byte) ([]store.NewTask, error) {
	// A fixed array makes the decoder skip, not store, the elements beyond the limit.
	var batch struct {
		Tasks [maxBatchTasks + 1]json.RawMessage `json:"tasks"`
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if dec.Decode(&batch) != nil || batch.Tasks[0] == nil || batch.Tasks[maxBatchTasks] != nil {
		return nil, invalidField("body.tasks", fmt.Sprintf("must be the only field, and a list of 1 to %d tasks", maxBatchTasks))
	}
	var tasks []store.NewTask
	for i := 0; batch.Tasks[i] != nil; i++ {
		t, err := parseTask(fmt.Sprintf("body.tasks[%d]", i), batch.Tasks[i])
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, t)
	}
	return tasks, nil
}

// prepare checks tasks against the caller's scope, and then validates and encrypts them.
func (a *API) prepare(ctx context.Context, location string, tasks []store.NewTask) error {
	for i := range tasks {
		if err := control.AdmitNewTask(ctx, &tasks[i]); err != nil {
			return err
		}
	}
	if a.Prepare != nil {
		if err := a.Prepare(ctx, tasks); err != nil {
			return invalidField(location, err.Error())
		}
	}
	return nil
}

func (a *API) create(ctx context.Context, in []store.NewTask) ([]createdTask, error) {
	if err := a.prepare(ctx, "body", in); err != nil {
		return nil, err
	}
	got, err := a.Control.CreateTasks(ctx, by(ctx, ""), in)
	if err != nil {
		return nil, err
	}
	out := make([]createdTask, len(got))
	for i, c := range got {
		out[i] = createdTask{TaskID: string(c.TaskID), Existed: c.Existed, Warning: c.Warning}
		if c.Err != nil {
			err := a.problem(ctx, "create-task", c.Err)
			p, ok := err.(*huma.ErrorModel) //nolint:errorlint // problem returns it unwrapped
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
