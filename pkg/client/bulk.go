package client

import (
	"context"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// CancelTasks cancels the unfinished tasks that have all of the labels, given as "key=value,key=value", and starts their undos.
// Children end with their parents. A submitter needs cancel=own and list=own, and reaches only its own tasks.
//
// It returns an item for each task, whose Outcome is "cancelled" or "skipped". After an error, it returns the items so far,
// and can be called again.
func (c *Client) CancelTasks(ctx context.Context, labels string, by store.Actor) ([]store.BulkItem, error) {
	if strings.TrimSpace(labels) == "" {
		return nil, fmt.Errorf("%w: labels must be given", protocol.ErrInvalid)
	}
	var items []store.BulkItem
	r := store.BulkRequest{Action: store.BulkCancel, Filter: store.RunQuery{Labels: labels}, Actor: by}
	for {
		batch, err := c.ApplyBulk(ctx, r)
		items = append(items, batch.Items...)
		if err != nil || batch.Next.IsZero() {
			return items, err
		}
		r.Filter.After = batch.Next
	}
}

// ApplyBulk cancels, retries or continues one batch of the runs that match a filter. For the next batch, set
// r.Filter.After to the returned Next. A batch may be empty even if more batches follow.
func (c *Client) ApplyBulk(ctx context.Context, r store.BulkRequest) (store.BulkBatch, error) {
	if r.KeepEffects { // the server would start the undos
		return store.BulkBatch{}, fmt.Errorf("%w: keeping the effects of several runs needs a connection to the database", protocol.ErrInvalid)
	}
	f := r.Filter
	body := map[string]any{
		"status": f.Status, "workflow": f.Workflow, "queue": f.Queue, "tenant": f.Tenant, "label": f.Labels,
		"cursor": store.FormatCursor(f.After), "limit": f.Limit, "dry_run": r.DryRun, "reason": r.Actor.Reason,
	}
	if f.Since != 0 {
		body["since"] = f.Since.String()
	}
	if r.RepeatEffects {
		body["repeat_effects"] = true
	}
	ask := post(body, "bulk", string(r.Action))
	ask.repeat = r.DryRun
	got, err := do[page[store.BulkItem]](ctx, c, ask)
	next, ok := store.ParseCursor(got.Next)
	if !ok {
		err = fmt.Errorf("read the server's response: unknown cursor %q", got.Next)
	}
	return store.BulkBatch{Items: got.Items, Next: next}, err
}
