package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	taskResultOperation = "get-task-result"
	taskValueOperation  = "get-task-value"
)

func (a *API) longPollRoutes() {
	register(a, access.Viewer, huma.Operation{
		OperationID: taskResultOperation, Method: http.MethodGet, Path: "/tasks/{id}/result", Summary: "Wait for a task's result", Tags: []string{"tasks"},
		Errors:      []int{http.StatusNotFound},
		Description: "Responds when the task has finished or the wait is over. Repeat the request while the status is pending or running.",
	}, func(ctx context.Context, in *TaskPoll) (*body[store.TaskResult], error) {
		return longPoll(ctx, in.Wait, func(wait time.Duration) (store.TaskResult, error) {
			return a.Control.TaskResult(ctx, protocol.TaskID(in.ID), wait)
		})
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: taskValueOperation, Method: http.MethodGet, Path: "/tasks/{id}/values/{name}", Summary: "Wait for a published value", Tags: []string{"tasks"},
		Errors:      []int{http.StatusNotFound},
		Description: "Responds when the task has a value of this name whose version differs from after, the task has finished or the wait is over.",
	}, func(ctx context.Context, in *struct {
		TaskPoll
		Name  string `path:"name"`
		After string `query:"after" doc:"version of the value that you already have"`
	},
	) (*body[store.TaskValue], error) {
		if err := protocol.ValidateSignalName(in.Name); err != nil {
			return nil, invalidField("path.name", "must be valid as a signal name: "+err.Error())
		}
		return longPoll(ctx, in.Wait, func(wait time.Duration) (store.TaskValue, error) {
			return a.Control.TaskValue(ctx, protocol.TaskID(in.ID), in.Name, in.After, wait)
		})
	})
}

// TaskPoll has the parameters of every long poll.
type TaskPoll struct {
	ID   string `path:"id"`
	Wait string `query:"wait" default:"0s" doc:"how long to wait, such as 10s; shortened to 20s"`
}

func longPoll[T any](ctx context.Context, duration string, poll func(time.Duration) (T, error)) (*body[T], error) {
	wait, err := protocol.ParseDuration(duration)
	if err != nil || wait < 0 {
		return nil, invalidField("query.wait", "must be a duration such as 10s")
	}
	result, err := poll(wait)
	if err != nil && ctx.Err() != nil {
		// Clients often abandon a long poll. That is not worth an error in the log.
		return nil, huma.Error502BadGateway("the request was cancelled or timed out")
	}
	return answer(result, err)
}
