package api

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// maxStartBytes limits the task of a signal-with-start.
const maxStartBytes = 1 << 20

// newSignal is a signal to send.
type newSignal struct {
	Name       string          `json:"name"`
	Data       json.RawMessage `json:"data,omitempty" doc:"any JSON value up to 1 MiB; null by default. The signal message of an agent's conversation takes a UserMessage."`
	Key        string          `json:"key,omitempty" doc:"signals with the same name and key are delivered once"`
	Question   string          `json:"question,omitempty" doc:"step id of a question; the signal is refused unless that question is open"`
	Start      json.RawMessage `json:"start,omitempty" doc:"A task as for create-task. Its task_id must equal the id in the path. It is created with the signal unless it exists. A task that has ended is not started again. Not for a signal to a run."`
	AcceptedAt time.Time       `json:"accepted_at,omitzero" required:"false" doc:"For an operator who repeats a signal after a restore: when it was first accepted. The default is the old database's last known heartbeat, or else the end of the lost period."`
	Reason     string          `json:"reason,omitempty" maxLength:"2000" doc:"Recorded in the audit log with your name."`
}

type signalInput struct {
	ID   string `path:"id"`
	Body newSignal
}

// taskToStart parses and prepares the start field of a signal. It returns nil if there is none.
func (a *API) taskToStart(ctx context.Context, text json.RawMessage) (*store.NewTask, error) {
	if len(text) == 0 || string(text) == "null" {
		return nil, nil
	}
	task, err := parseTask("body.start", text)
	if err != nil {
		return nil, err
	}
	tasks := []store.NewTask{task}
	if err := a.prepare(ctx, "body.start", tasks); err != nil {
		return nil, err
	}
	return &tasks[0], nil
}

// describeMessage adds the schema of a conversation's message to the OpenAPI document. huma omits a schema that nothing
// refers to. The signal's data field cannot refer to it, because that field accepts any JSON value. So the route's
// extension x-message-data does.
func (a *API) describeMessage() {
	doc := a.huma.OpenAPI()
	ref := doc.Components.Schemas.Schema(reflect.TypeFor[agent.UserMessage](), true, "")
	doc.Components.Schemas.SchemaFromRef(ref.Ref).Description = "The data of the signal `message` to an agent's conversation. It needs `text`, `images` or `end`."
	route := doc.Paths[Prefix+"/tasks/{id}/signals"].Post
	route.Extensions = map[string]any{"x-message-data": ref}
}

func (a *API) signalRoutes() {
	for target, summary := range map[string]string{
		"run":  "Send a signal to one run",
		"task": "Send a signal that follows a task through continue-as-new, and optionally start the task",
	} {
		register(a, access.Operator, huma.Operation{
			OperationID: "signal-" + target, Method: http.MethodPost, Path: "/" + target + "s/{id}/signals", Tags: []string{target + "s"},
			Summary: summary, Errors: []int{http.StatusNotFound}, MaxBodyBytes: protocol.MaxSignalBytes + maxStartBytes + maxBody,
		}, func(ctx context.Context, in *signalInput) (_ *body[store.SentSignal], err error) {
			signal := store.Signal{
				Name: in.Body.Name, Data: in.Body.Data, Key: in.Body.Key, Question: protocol.StepID(in.Body.Question), AcceptedAt: in.Body.AcceptedAt,
			}
			if target == "task" {
				signal.TaskID = protocol.TaskID(in.ID)
			} else if signal.RunID, err = (RunID{in.ID}).parse(); err != nil {
				return nil, err
			}
			if signal.Start, err = a.taskToStart(ctx, in.Body.Start); err != nil {
				return nil, err
			}
			return answer(a.Control.SendSignal(ctx, signal, by(ctx, in.Body.Reason)))
		})
	}
	a.describeMessage()
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-questions", Method: http.MethodGet, Path: "/inbox/questions", Tags: []string{"runs"},
		Summary: "List open questions, the newest first",
	}, func(ctx context.Context, in *struct {
		Earlier
		Paging
	},
	) (*body[list[store.OpenQuestion]], error) {
		page, err := in.page(in.Before)
		if err != nil {
			return nil, err
		}
		return paged(a.Control.Questions(ctx, page))
	})
}
