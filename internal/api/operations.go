package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

type OperationID struct {
	ID string `path:"id" doc:"id of an operation, percent-encoded: it contains slashes"`
}

func (in OperationID) id() protocol.OperationID { return protocol.OperationID(in.ID) }

// Filters holds the filters of the operation list.
type Filters struct {
	Status        string `query:"status" enum:"prepared,dispatching,unknown,succeeded,failed_final,cancelled"`
	Tool          string `query:"tool"`
	Run           string `query:"run_id"`
	NeedsPerson   bool   `query:"needs_person" doc:"unknown and waiting for manual review"`
	NeedsApproval bool   `query:"needs_approval" doc:"waiting for approval"`
	Contradicted  bool   `query:"contradicted" doc:"has an unacknowledged contradiction"`
	UndoFailed    bool   `query:"undo_failed" doc:"a compensation has stopped at its undo"`
	Settled       bool   `query:"settled" doc:"marked as compensated"`
	AssignedTo    string `query:"assigned_to" doc:"open and assigned to this operator"`
	Unassigned    bool   `query:"unassigned" doc:"waiting for an operator and unassigned"`
	Awake         bool   `query:"awake" doc:"exclude snoozed operations"`
}

func (f Filters) store() (store.OperationFilter, error) {
	out := store.OperationFilter{
		Status: protocol.OperationStatus(f.Status), Tool: f.Tool, NeedsPerson: f.NeedsPerson, NeedsApproval: f.NeedsApproval,
		Contradicted: f.Contradicted, Settled: f.Settled, AssignedTo: f.AssignedTo, Unassigned: f.Unassigned, Awake: f.Awake, UndoFailed: f.UndoFailed,
	}
	if f.Run != "" {
		var err error
		if out.RunID, err = protocol.ParseRunID(f.Run); err != nil {
			return out, invalidField("query.run_id", "must be the id of a run")
		}
	}
	return out, nil
}

// Seen ties a decision to the revision that the operator saw.
type Seen struct {
	Because
	Revision int64 `json:"revision" minimum:"0" doc:"revision of the operation that you saw; any other is a conflict"`
}

func (s Seen) revision() protocol.Revision { return protocol.Revision(s.Revision) }

// choice describes whether a decision is currently allowed.
type choice struct {
	tools.Choice
	NotBeforeSeconds float64 `json:"not_before_seconds" doc:"delay before the decision is allowed or takes effect"`
}

func (a *API) operationRoutes() {
	tags := []string{"operations"}
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-operations", Method: http.MethodGet, Path: "/operations", Summary: "List operations", Tags: tags,
	}, func(ctx context.Context, in *struct {
		Paging
		Earlier
		Filters
	},
	) (*body[list[store.OperationView]], error) {
		page, err := in.page(in.Before)
		if err != nil {
			return nil, err
		}
		f, err := in.store()
		if err != nil {
			return nil, err
		}
		return paged(a.Control.Operations(ctx, f, page))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-inbox", Method: http.MethodGet, Path: "/inbox", Summary: "List operations that need an operator, oldest first", Tags: tags,
	}, func(ctx context.Context, in *struct {
		Snoozed bool `query:"snoozed" doc:"include snoozed operations"`
	},
	) (*body[list[store.InboxItem]], error) {
		return whole(a.Control.BrowseInbox(ctx, in.Snoozed))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "get-operation", Method: http.MethodGet, Path: "/operations/{id}", Summary: "Get an operation", Tags: tags,
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *OperationID) (*body[store.OperationView], error) {
		return answer(a.Control.GetOperation(ctx, in.id()))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-operation-events", Method: http.MethodGet, Path: "/operations/{id}/events", Summary: "List an operation's transitions and evidence", Tags: tags,
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *OperationID) (*body[list[store.OperationEvent]], error) {
		return whole(a.Control.OperationEvents(ctx, in.id()))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-choices", Method: http.MethodGet, Path: "/operations/{id}/choices", Summary: "List the decisions that an operation allows", Tags: tags,
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *OperationID) (*body[list[choice]], error) {
		found, err := a.Control.Choices(ctx, in.id())
		out := make([]choice, 0, len(found))
		for _, c := range found {
			out = append(out, choice{c, c.NotBefore.Seconds()})
		}
		return answer(list[choice]{Items: out}, err)
	})
	a.decisionRoutes()
	a.approvalRoutes()
	a.triageRoutes()
}

// acknowledged is the number of contradictions that were acknowledged.
type acknowledged struct {
	Contradictions int `json:"contradictions"`
}

// decisionRoutes adds the routes that resolve an operation or allow it to be sent.
func (a *API) decisionRoutes() {
	tags := []string{"decisions"}
	errs := []int{http.StatusNotFound}
	register(a, access.Operator, huma.Operation{
		OperationID: "resolve-operation", Method: http.MethodPost, Path: "/operations/{id}/resolve", Tags: tags, Errors: errs,
		Summary: "Resolve an unknown operation; this is final",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body struct {
			Seen
			Happened   bool            `json:"happened"`
			RemoteID   string          `json:"remote_id,omitempty" doc:"the effect's id at the tool"`
			NoRemoteID bool            `json:"no_remote_id,omitempty" doc:"the effect has no id; without this or remote_id, the response has a warning"`
			Result     json.RawMessage `json:"result,omitempty" doc:"the result that the workflow receives; the operation's choices name the fields that it needs"`
		}
	},
	) (*body[done], error) {
		d := store.Decision{
			OperationID: in.id(), Revision: in.Body.revision(), Status: protocol.OperationFailedFinal, RemoteID: in.Body.RemoteID,
			Result: in.Body.Result, Actor: by(ctx, in.Body.Reason),
		}
		if in.Body.Happened {
			d.Status = protocol.OperationSucceeded
		}
		warning, err := control.CheckResolution(d, in.Body.NoRemoteID)
		if err != nil {
			return nil, err
		}
		result := done{Done: true}
		if in.Body.Happened {
			if result.Warning, err = a.Control.CheckResult(ctx, d.OperationID, d.Result); err != nil {
				return nil, err
			}
		}
		if warning != nil {
			result.Warning = strings.TrimSuffix(warning.Error()+"; "+result.Warning, "; ")
		}
		_, err = a.Control.DecideOperation(ctx, d)
		return answer(result, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "resend-operation", Method: http.MethodPost, Path: "/operations/{id}/resend", Tags: tags, Errors: errs,
		Summary: "Resend an unknown operation with the same id",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body struct {
			Seen
			AcceptDuplicate bool `json:"accept_duplicate,omitempty" doc:"a second effect is accepted"`
		}
	},
	) (*body[done], error) {
		return doneResponse(a.Control.AuthorizeResend(ctx, in.id(), in.Body.revision(), in.Body.AcceptDuplicate, by(ctx, in.Body.Reason)))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "stop-operation", Method: http.MethodPost, Path: "/operations/{id}/stop", Tags: tags, Errors: errs,
		Summary: "Stop a resumable call, and keep its work",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body Because
	},
	) (*body[done], error) {
		return doneResponse(a.Control.StopOperation(ctx, in.id(), by(ctx, in.Body.Reason)))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "settle-operation", Method: http.MethodPost, Path: "/operations/{id}/settle", Tags: tags, Errors: errs,
		Summary: "Mark an effect as undone, or give up its undo",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body struct {
			Seen
			CompensatedBy string `json:"compensated_by,omitempty" doc:"an operation of the same tenant that has succeeded"`
			External      string `json:"external,omitempty" doc:"external reference, such as a ticket"`
			GiveUp        bool   `json:"give_up,omitempty" doc:"leave the effect of a succeeded operation in place"`
		}
	},
	) (*body[done], error) {
		return doneResponse(a.Control.SettleOperation(ctx, store.Settlement{
			OperationID: in.id(), Revision: in.Body.revision(), CompensatedBy: protocol.OperationID(in.Body.CompensatedBy),
			External: in.Body.External, GiveUp: in.Body.GiveUp, Actor: by(ctx, in.Body.Reason),
		}))
	})
	type amendedOperation struct {
		OperationID protocol.OperationID `json:"operation_id" doc:"the operation that replaces it"`
	}
	register(a, access.Operator, huma.Operation{
		OperationID: "amend-operation", Method: http.MethodPost, Path: "/operations/{id}/amend", Tags: tags, Errors: errs,
		Summary: "Replace the request of an unsent operation", MaxBodyBytes: maxTaskBody,
	}, func(ctx context.Context, in *struct {
		OperationID
		Body struct {
			Reviewed
			Request json.RawMessage `json:"request" doc:"the new request; masks that are left in place keep their stored values"`
		}
	},
	) (*body[amendedOperation], error) {
		id, err := a.Control.AmendOperation(ctx, store.Amendment{
			OperationID: in.id(), Digest: in.Body.Digest, Request: in.Body.Request, Actor: by(ctx, in.Body.Reason),
		})
		return answer(amendedOperation{id}, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "acknowledge-operation", Method: http.MethodPost, Path: "/operations/{id}/acknowledge", Tags: tags, Errors: errs,
		Summary: "Acknowledge a contradiction",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body Because
	},
	) (*body[acknowledged], error) {
		n, err := a.Control.AcknowledgeContradiction(ctx, in.id(), by(ctx, in.Body.Reason))
		return answer(acknowledged{n}, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "allow-repeat", Method: http.MethodPost, Path: "/operations/{id}/allow-repeat", Tags: tags, Errors: errs,
		Summary: "Let the next call with this operation's intent be sent, despite once_within",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body Because
	},
	) (*body[done], error) {
		return doneResponse(a.Control.AllowRepeat(ctx, in.id(), by(ctx, in.Body.Reason)))
	})
}

// triageRoutes adds the routes that do not decide an operation's outcome.
func (a *API) triageRoutes() {
	tags := []string{"decisions"}
	errs := []int{http.StatusNotFound}
	register(a, access.Operator, huma.Operation{
		OperationID: "query-operation", Method: http.MethodPost, Path: "/operations/{id}/query", Tags: tags, Errors: errs,
		Summary: "Query an unknown operation now",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body Because
	},
	) (*body[store.Queried], error) {
		return answer(a.Control.QueryDoubts(ctx, []protocol.OperationID{in.id()}, "", by(ctx, in.Body.Reason)))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "query-doubts", Method: http.MethodPost, Path: "/doubts/query", Tags: tags,
		Summary: "Query the unknown operations of one tool or all tools now",
	}, func(ctx context.Context, in *struct {
		Body struct {
			Because
			Tool string `json:"tool,omitempty" doc:"leave it out for all tools"`
		}
	},
	) (*body[store.Queried], error) {
		return answer(a.Control.QueryDoubts(ctx, nil, in.Body.Tool, by(ctx, in.Body.Reason)))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "assign-operation", Method: http.MethodPost, Path: "/operations/{id}/assign", Tags: tags, Errors: errs,
		Summary: "Assign an operation",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body struct {
			Seen
			From string `json:"from,omitempty" doc:"the assignee that you saw; omit if unassigned"`
			To   string `json:"to,omitempty" doc:"omit to unassign"`
		}
	},
	) (*body[done], error) {
		return doneResponse(a.Control.AssignOperation(ctx, store.Assignment{
			OperationID: in.id(), Revision: in.Body.revision(), From: in.Body.From, To: in.Body.To, Actor: by(ctx, in.Body.Reason),
		}))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "snooze-operation", Method: http.MethodPost, Path: "/operations/{id}/snooze", Tags: tags, Errors: errs,
		Summary: "Snooze an operation",
	}, func(ctx context.Context, in *struct {
		OperationID
		Body struct {
			Seen
			For   string     `json:"for,omitempty" doc:"for how long, such as 4h; at most 168h"`
			Until *time.Time `json:"until,omitempty" doc:"instead of for"`
		}
	},
	) (*body[until], error) {
		z := store.Snooze{OperationID: in.id(), Revision: in.Body.revision(), Actor: by(ctx, in.Body.Reason)}
		if in.Body.Until != nil {
			z.Until = *in.Body.Until
		}
		if in.Body.For != "" {
			var err error
			if z.For, err = control.ParseDuration("for", in.Body.For); err != nil {
				return nil, err
			}
		}
		at, err := a.Control.SnoozeOperation(ctx, z)
		return answer(until{at}, err)
	})
}
