package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// entry is a journal entry without its payload, which could contain hidden values anywhere.
type entry struct {
	Revision  int64     `json:"revision"`
	Kind      string    `json:"kind"`
	StepID    string    `json:"step_id,omitempty"`
	Owner     string    `json:"owner,omitempty" doc:"absent for operator actions"`
	Epoch     int64     `json:"epoch,omitempty"`
	CallID    string    `json:"call_id"`
	CreatedAt time.Time `json:"created_at"`
}

type RunID struct {
	ID string `path:"id" doc:"id of a run"`
}

func (in RunID) parse() (protocol.RunID, error) {
	id, err := protocol.ParseRunID(in.ID)
	if err != nil {
		return id, invalidField("path.id", "must be the id of a run")
	}
	return id, nil
}

func (a *API) runRoutes() {
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-runs", Method: http.MethodGet, Path: "/runs", Summary: "List runs, the newest first", Tags: []string{"runs"},
	}, func(ctx context.Context, in *struct {
		Paging
		Earlier
		Labelled
		Task     string `query:"task_id" doc:"of this task"`
		Status   string `query:"status" enum:"live,pending,running,succeeded,failed,cancelled" doc:"live is pending and running"`
		Workflow string `query:"workflow"`
		Queue    string `query:"queue"`
		Tenant   string `query:"tenant"`
		Since    string `query:"since" doc:"created within this long from now, such as 24h"`
	},
	) (*body[list[store.RunView]], error) {
		page, err := in.page(in.Before)
		if err != nil {
			return nil, err
		}
		q := store.RunQuery{Status: in.Status, Workflow: in.Workflow, Queue: in.Queue, Tenant: in.Tenant, Labels: in.labels(), Limit: page.Limit, After: page.After}
		if in.Since != "" {
			if q.Since, err = control.ParseDuration("since", in.Since); err != nil {
				return nil, err
			}
		}
		return paged(a.Control.Runs(ctx, control.RunQuery{RunQuery: q, TaskID: protocol.TaskID(in.Task), Before: in.Before}))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "get-run", Method: http.MethodGet, Path: "/runs/{id}", Summary: "Get a run", Tags: []string{"runs"},
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *RunID) (*body[store.RunView], error) {
		return answer(a.run(ctx, *in))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-run-operations", Method: http.MethodGet, Path: "/runs/{id}/operations", Summary: "List a run's operations", Tags: []string{"runs"},
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *RunID) (*body[list[store.OperationView]], error) {
		run, err := a.run(ctx, *in)
		if err != nil {
			return nil, err
		}
		return whole(a.Control.RunOperations(ctx, run.RunID))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-run-terms", Method: http.MethodGet, Path: "/runs/{id}/terms", Summary: "List a run's leases", Tags: []string{"runs"},
	}, func(ctx context.Context, in *RunID) (*body[list[store.LeaseTerm]], error) {
		id, err := in.parse()
		if err != nil {
			return nil, err
		}
		terms, err := a.Control.LeaseTerms(ctx, id)
		return answer(list[store.LeaseTerm]{Items: filled(terms)}, err)
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-run-journal", Method: http.MethodGet, Path: "/runs/{id}/journal", Summary: "List a run's journal", Tags: []string{"runs"},
	}, func(ctx context.Context, in *struct {
		RunID
		Cursor string `query:"cursor" doc:"the previous page's next; omit for the first page"`
		After  int64  `query:"after" minimum:"0" doc:"those after this revision"`
		Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"200" doc:"rows per page"`
	},
	) (*body[list[entry]], error) {
		after, err := decodeNumber(in.Cursor)
		if err != nil {
			return nil, err
		}
		return a.journal(ctx, in.RunID, max(after, in.After), in.Limit)
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-run-events", Method: http.MethodGet, Path: "/runs/{id}/events", Tags: []string{"runs"},
		Summary: "List the first 10,000 events of a run's operations",
	}, func(ctx context.Context, in *RunID) (*body[list[store.RunEvent]], error) {
		run, err := a.run(ctx, *in)
		if err != nil {
			return nil, err
		}
		events, err := a.Control.RunEvents(ctx, run.RunID, control.MaxRunEvents)
		return answer(list[store.RunEvent]{Items: filled(events), Partial: len(events) == control.MaxRunEvents}, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "cancel-run", Method: http.MethodPost, Path: "/runs/{id}/cancel", Summary: "Cancel a run, and start its undos", Tags: []string{"runs"},
		Errors:      []int{http.StatusNotFound},
		Description: "Prepared operations are cancelled, and the undos start: plan-cancel lists them. Operations already sent are still resolved.",
	}, func(ctx context.Context, in *struct {
		RunID
		Body Because
	},
	) (*body[done], error) {
		id, err := in.parse()
		if err != nil {
			return nil, err
		}
		return doneResponse(a.Control.CancelRun(ctx, id, by(ctx, in.Body.Reason)))
	})
}

func (a *API) run(ctx context.Context, in RunID) (store.RunView, error) {
	id, err := in.parse()
	if err != nil {
		return store.RunView{}, err
	}
	return a.Control.GetRun(ctx, id)
}

func (a *API) journal(ctx context.Context, in RunID, after int64, limit int) (*body[list[entry]], error) {
	id, err := in.parse()
	if err != nil {
		return nil, err
	}
	entries, err := a.Control.RunJournal(ctx, id, protocol.Revision(after), limit)
	if err != nil {
		return nil, err
	}
	page := list[entry]{Items: []entry{}}
	for _, j := range entries {
		e := entry{
			Revision: int64(j.Revision), Kind: j.Kind, StepID: string(j.StepID), Epoch: int64(j.Epoch), CallID: j.Call.String(),
			CreatedAt: j.CreatedAt,
		}
		if j.Owner != (protocol.Owner{}) {
			e.Owner = j.Owner.String()
		}
		page.Items = append(page.Items, e)
	}
	if len(entries) == limit {
		page.Next = encodeNumber(page.Items[limit-1].Revision)
	}
	return answer(page, nil)
}
