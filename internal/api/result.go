package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const taskResultOperation = "get-task-result"

func (a *API) taskResultRoute() {
	register(a, access.Viewer, huma.Operation{
		OperationID: taskResultOperation, Method: http.MethodGet, Path: "/tasks/{id}/result", Summary: "Wait for a task's result", Tags: []string{"tasks"},
		Errors:      []int{http.StatusNotFound},
		Description: "Responds when the task has finished or the wait is over. Repeat the request while the status is pending or running.",
	}, func(ctx context.Context, in *struct {
		ID   string `path:"id"`
		Wait string `query:"wait" default:"0s" doc:"how long to wait, such as 10s; shortened to 20s"`
	},
	) (*body[store.TaskResult], error) {
		wait, err := protocol.ParseDuration(in.Wait)
		if err != nil || wait < 0 {
			return nil, invalidField("query.wait", "must be a duration such as 10s")
		}
		result, err := a.Control.TaskResult(ctx, protocol.TaskID(in.ID), wait)
		if err != nil && ctx.Err() != nil {
			// Clients often abandon a long poll. That is not worth an error in the log.
			return nil, huma.Error502BadGateway("the request was cancelled or timed out")
		}
		return answer(result, err)
	})
}
