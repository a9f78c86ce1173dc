package client

import (
	"context"
	"strconv"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// RunSteps returns a page of a run's steps, including those of the runs that it resumes.
func (c *Client) RunSteps(ctx context.Context, id protocol.RunID, q store.StepQuery) (store.StepPage, error) {
	ask := get("runs", id.String(), "steps")
	ask.query = values("step_id", string(q.StepID), "status", string(q.Status), "after", strconv.Itoa(q.After))
	if q.Limit > 0 {
		ask.query.Set("limit", strconv.Itoa(min(q.Limit, 1000)))
	}
	got, err := do[struct {
		page[store.StepView]
		Counts map[store.StepStatus]int `json:"counts"`
	}](ctx, c, ask)
	return store.StepPage{Steps: got.Items, Counts: got.Counts, More: got.Next != ""}, err
}
