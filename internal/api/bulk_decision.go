package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/tools"
)

type bulkDecisionRequest struct {
	Decision        tools.Decision         `json:"decision" enum:"happened,did_not_happen,resend,approve,deny"`
	Tool            string                 `json:"tool,omitempty"`
	Tenant          string                 `json:"tenant,omitempty"`
	After           string                 `json:"after,omitempty" doc:"began to wait after this time (RFC 3339)"`
	Before          string                 `json:"before,omitempty" doc:"last changed before this time (RFC 3339)"`
	DryRun          bool                   `json:"dry_run,omitempty" doc:"list the operations and change nothing"`
	Items           []control.DecisionItem `json:"items,omitempty" maxItems:"1000" doc:"Items of a dry run. Required except in a dry run."`
	AcceptDuplicate bool                   `json:"accept_duplicate,omitempty" doc:"to resend: a second effect is accepted"`
	ValidFor        string                 `json:"valid_for,omitempty" doc:"to approve: how long the approval lasts, such as 24h"`
	Reason          string                 `json:"reason,omitempty" maxLength:"2000" doc:"Recorded in the audit log. Required except in a dry run."`
}

func (a *API) bulkDecisionRoute() {
	register(a, access.Operator, huma.Operation{
		OperationID: "bulk-decide", Method: http.MethodPost, Path: "/bulk/decide", Tags: []string{"decisions"},
		Summary: "Decide the operations that match a filter",
		Description: "A tool or a tenant is required. Make a dry run, and then repeat the request with its items. " +
			"One call handles one batch: send the items whose outcome is still matched again.",
	}, func(ctx context.Context, in *struct{ Body bulkDecisionRequest }) (*body[list[control.DecisionItem]], error) {
		return whole(a.decideBulk(ctx, in.Body))
	})
}

func (a *API) decideBulk(ctx context.Context, in bulkDecisionRequest) ([]control.DecisionItem, error) {
	b := control.BulkDecision{Decision: in.Decision, Tool: in.Tool, Tenant: in.Tenant, AcceptDuplicate: in.AcceptDuplicate, Actor: by(ctx, in.Reason)}
	err := b.SetPeriod(in.After, in.Before)
	if err == nil && in.ValidFor != "" {
		b.ValidFor, err = control.ParseDuration("valid_for", in.ValidFor)
	}
	if err != nil {
		return nil, err
	}
	if in.DryRun {
		return b.Select(ctx, a.Control)
	}
	for i := range in.Items {
		in.Items[i].Outcome, in.Items[i].Error = control.OutcomeMatched, ""
	}
	// Report the finished operations. If an error persists, the next batch returns it.
	if n, err := b.Apply(ctx, a.Control, in.Items); n == 0 {
		return nil, err
	}
	return in.Items, nil
}
