package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

type bulkRequest struct {
	Status   string `json:"status,omitempty" doc:"to cancel: live (default), pending or running; to retry: failed (default) or cancelled"`
	Workflow string `json:"workflow,omitempty"`
	Queue    string `json:"queue,omitempty"`
	Tenant   string `json:"tenant,omitempty"`
	Label    string `json:"label,omitempty" doc:"labels of the task, as key=value,key=value"`
	Since    string `json:"since,omitempty" doc:"created within this long from now, such as 24h"`
	DryRun   bool   `json:"dry_run,omitempty" doc:"list the runs and change nothing"`
	Cursor   string `json:"cursor,omitempty" doc:"the previous batch's next; omit for the first batch"`
	Limit    int    `json:"limit,omitempty" minimum:"0" maximum:"200" doc:"runs per batch, 200 by default"`
	Reason   string `json:"reason,omitempty" maxLength:"2000" doc:"Recorded in the audit log. Required except in a dry run."`
}

func (a *API) bulkRoutes() {
	for action, summary := range map[store.BulkAction]string{
		store.BulkCancel: "Cancel the runs that match a filter",
		store.BulkRetry:  "Retry the tasks whose latest run matches a filter",
	} {
		register(a, access.Operator, huma.Operation{
			OperationID: "bulk-" + string(action), Method: http.MethodPost, Path: "/bulk/" + string(action), Tags: []string{"runs"}, Summary: summary,
			Description: "One call handles one batch, newest first. Repeat it with the cursor until next is absent. At least one filter is required.",
		}, func(ctx context.Context, in *struct{ Body bulkRequest }) (*body[list[store.BulkItem]], error) {
			return a.bulk(ctx, action, in.Body)
		})
	}
}

func (a *API) bulk(ctx context.Context, action store.BulkAction, in bulkRequest) (*body[list[store.BulkItem]], error) {
	page, err := control.ParsePage(cmp.Or(in.Limit, 200), time.Time{}, in.Cursor)
	f := store.RunQuery{Status: in.Status, Workflow: in.Workflow, Queue: in.Queue, Tenant: in.Tenant, Labels: in.Label, After: page.After, Limit: page.Limit}
	if err == nil && in.Since != "" {
		f.Since, err = control.ParseDuration("since", in.Since)
	}
	if err != nil {
		return nil, err
	}
	batch, err := a.Control.ApplyBulk(ctx, store.BulkRequest{Action: action, Filter: f, DryRun: in.DryRun, Actor: by(ctx, in.Reason)})
	return paged(control.Page[store.BulkItem]{Items: batch.Items, Next: batch.Next}, err)
}
