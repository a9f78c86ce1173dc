package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// continuation is an operator's decision about a blocked run.
type continuation struct {
	Because
	Blocked       protocol.Mismatch `json:"blocked" doc:"the run's blocked field, as you saw it"`
	RepeatEffects bool              `json:"repeat_effects,omitempty" doc:"required if the run's blocked_detail has repeats"`
}

func (a *API) blockedRunRoutes() {
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-blocked-runs", Method: http.MethodGet, Path: "/inbox/runs", Tags: []string{"runs"},
		Summary: "List up to 1,000 blocked runs, the longest blocked first",
	}, func(ctx context.Context, _ *struct{}) (*body[list[store.BlockedRun]], error) {
		runs, err := a.Control.ListBlockedRuns(ctx)
		return answer(list[store.BlockedRun]{Items: filled(runs)}, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "continue-run", Method: http.MethodPost, Path: "/runs/{id}/continue", Tags: []string{"runs"},
		Summary: "Let a blocked run continue", Errors: []int{http.StatusNotFound},
		Description: "A changed call returns its recorded outcome. A new call is sent, which may repeat a skipped effect.",
	}, func(ctx context.Context, in *struct {
		RunID
		Body continuation
	},
	) (*body[done], error) {
		id, err := in.parse()
		if err != nil {
			return nil, err
		}
		if in.Body.RepeatEffects {
			return doneResponse(a.Control.ContinueRunWithRepeat(ctx, id, in.Body.Blocked, by(ctx, in.Body.Reason)))
		}
		return doneResponse(a.Control.ContinueRun(ctx, id, in.Body.Blocked, by(ctx, in.Body.Reason)))
	})
}
