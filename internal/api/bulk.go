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

// BulkRequest selects a batch of runs.
type BulkRequest struct {
	Status   string `json:"status,omitempty" doc:"to cancel: live (default), pending or running; to retry: failed (default) or cancelled; to continue: running"`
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

type bulkContinuation struct {
	BulkRequest
	RepeatEffects bool `json:"repeat_effects,omitempty" doc:"also continue the runs whose blocked_detail has repeats"`
}

const bulkDescription = "One call handles one batch, newest first. Repeat it with the cursor until next is absent. At least one filter is required."

func (a *API) bulkRoutes() {
	for action, summary := range map[store.BulkAction]string{
		store.BulkCancel: "Cancel the runs that match a filter, and start their undos",
		store.BulkRetry:  "Retry the tasks whose latest run matches a filter",
	} {
		description := bulkDescription
		if action == store.BulkCancel {
			description += " A child is left out if it ends with a matching ancestor. A submitter needs cancel=own and list=own, and reaches the tasks that it created."
		}
		register(a, access.Operator, huma.Operation{
			OperationID: "bulk-" + string(action), Method: http.MethodPost, Path: "/bulk/" + string(action), Tags: []string{"runs"}, Summary: summary,
			Description: description,
		}, func(ctx context.Context, in *struct{ Body BulkRequest }) (*body[list[store.BulkItem]], error) {
			batch, err := a.bulk(ctx, store.BulkRequest{Action: action}, in.Body)
			return paged(control.Page[store.BulkItem]{Items: batch.Items, Next: batch.Next}, err)
		})
	}
	register(a, access.Operator, huma.Operation{
		OperationID: "bulk-continue", Method: http.MethodPost, Path: "/bulk/continue", Tags: []string{"runs"},
		Summary: "Let the blocked runs that match a filter continue", Description: bulkDescription + " A dry run shows what each run would send and skip.",
	}, func(ctx context.Context, in *struct{ Body bulkContinuation }) (*body[list[store.BulkItem]], error) {
		batch, err := a.bulk(ctx, store.BulkRequest{Action: store.BulkContinue, RepeatEffects: in.Body.RepeatEffects}, in.Body.BulkRequest)
		return paged(control.Page[store.BulkItem]{Items: batch.Items, Next: batch.Next}, err)
	})
}

func (a *API) bulk(ctx context.Context, r store.BulkRequest, in BulkRequest) (store.BulkBatch, error) {
	page, err := control.ParsePage(cmp.Or(in.Limit, 200), time.Time{}, in.Cursor)
	f := store.RunQuery{Status: in.Status, Workflow: in.Workflow, Queue: in.Queue, Tenant: in.Tenant, Labels: in.Label, After: page.After, Limit: page.Limit}
	if err == nil && in.Since != "" {
		f.Since, err = control.ParseDuration("since", in.Since)
	}
	if err != nil {
		return store.BulkBatch{}, err
	}
	r.Filter = f
	r.DryRun = in.DryRun
	r.Actor = by(ctx, in.Reason)
	return a.Control.ApplyBulk(ctx, r)
}
