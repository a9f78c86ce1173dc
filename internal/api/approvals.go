package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

// Reviewed ties a decision to the request that the operator saw.
type Reviewed struct {
	Because
	Digest string `json:"request_digest" minLength:"1" doc:"digest of the request that you saw"`
}

// Judged is an approval or a denial.
type Judged struct {
	Reviewed
	Idempotent bool `json:"idempotent,omitempty" doc:"also succeed if you have already made this decision, as after a lost response"`
}

func (a *API) approvalRoutes() {
	tags := []string{"decisions"}
	errs := []int{http.StatusNotFound}
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-approvals", Method: http.MethodGet, Path: "/inbox/approvals", Tags: []string{"operations"},
		Summary: "List the calls that wait for approval with their requests, the newest first",
	}, func(ctx context.Context, in *struct {
		Paging
		Tool string `query:"tool"`
	},
	) (*body[list[control.Approval]], error) {
		page, err := in.page(time.Time{})
		if err != nil {
			return nil, err
		}
		return paged(a.Control.Approvals(ctx, in.Tool, page))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "approve-operation", Method: http.MethodPost, Path: "/operations/{id}/approve", Tags: tags, Errors: errs,
		Summary: "Approve a held operation",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body struct {
			Judged
			ValidFor string `json:"valid_for" doc:"how long the approval lasts, such as 24h; at most 720h"`
		}
	},
	) (*body[done], error) {
		lasts, err := control.ParseDuration("valid_for", in.Body.ValidFor)
		if err != nil {
			return nil, err
		}
		approve := a.Control.ApproveOperation
		if in.Body.Idempotent {
			approve = a.Control.EnsureApproved
		}
		return doneResponse(approve(ctx, store.Approval{OperationID: in.id(), Digest: in.Body.Digest, ValidFor: lasts, Actor: by(ctx, in.Body.Reason)}))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "deny-operation", Method: http.MethodPost, Path: "/operations/{id}/deny", Tags: tags, Errors: errs,
		Summary: "Deny and cancel a held operation",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body Judged
	},
	) (*body[done], error) {
		deny := a.Control.DenyOperation
		if in.Body.Idempotent {
			deny = a.Control.EnsureDenied
		}
		return doneResponse(deny(ctx, store.Approval{OperationID: in.id(), Digest: in.Body.Digest, Actor: by(ctx, in.Body.Reason)}))
	})
}
