package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type stepList struct {
	Items  []store.StepView         `json:"items"`
	Next   string                   `json:"next,omitempty" doc:"cursor of the next page; absent on the last page"`
	Counts map[store.StepStatus]int `json:"counts" doc:"steps of the whole run by status"`
}

type stepsInput struct {
	RunID
	Step   string `query:"step_id" doc:"only this step, with its output of any size"`
	Status string `query:"status" doc:"only steps in this status, such as failed"`
	Cursor string `query:"cursor" doc:"the previous page's next; omit for the first page"`
	After  int    `query:"after" minimum:"0" doc:"only steps with a higher number"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"200" doc:"rows per page"`
}

func (a *API) stepRoutes() {
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-run-steps", Method: http.MethodGet, Path: "/runs/{id}/steps", Tags: []string{"runs"},
		Summary: "List a run's steps with their durations, outputs and errors", Errors: []int{http.StatusNotFound},
	}, a.steps)
}

func (a *API) steps(ctx context.Context, in *stepsInput) (*body[stepList], error) {
	id, err := in.parse()
	if err != nil {
		return nil, err
	}
	after, err := decodeNumber(in.Cursor)
	if err != nil {
		return nil, err
	}
	page, err := a.Control.RunSteps(ctx, id, store.StepQuery{
		StepID: protocol.StepID(in.Step), Status: store.StepStatus(in.Status), After: max(in.After, int(after)), Limit: in.Limit,
	})
	out := stepList{Items: page.Steps, Counts: page.Counts}
	if page.More {
		out.Next = encodeNumber(int64(page.Steps[len(page.Steps)-1].Number))
	}
	return answer(out, err)
}
