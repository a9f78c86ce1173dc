package control

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Approval is a call that waits for an operator to approve or deny it.
type Approval struct {
	OperationID protocol.OperationID `json:"operation_id"`
	TaskID      protocol.TaskID      `json:"task_id"`
	Tool        string               `json:"tool"`
	// Request is masked by the data policy.
	Request json.RawMessage `json:"request"`
	// Digest identifies Request. Keep it with what you show, and send it with the decision.
	Digest string `json:"request_digest"`
	// Holds says why the call waits. "approval" is the ordinary reason. "intent" means that the call's effect may exist
	// already, and an approval accepts that risk. "failover" and "lookup" mean that the call also waits for the
	// recovery from a failover or restore.
	Holds     []string  `json:"holds" nullable:"false"`
	CreatedAt time.Time `json:"created_at"`
}

// Approvals returns a page of the calls that wait for approval, newest first. An empty tool means every tool.
func (s *Service) Approvals(ctx context.Context, tool string, p store.Page) (Page[Approval], error) {
	held, err := s.Operations(ctx, store.OperationFilter{NeedsApproval: true, Tool: tool}, p)
	if err != nil {
		return Page[Approval]{}, err
	}
	held.Items = slices.DeleteFunc(held.Items, AwaitsOnlyRecovery)
	ids := make([]protocol.OperationID, len(held.Items))
	for i, o := range held.Items {
		ids[i] = o.OperationID
	}
	requests, err := s.Requests(ctx, ids)
	if err != nil {
		return Page[Approval]{}, err
	}
	page := Page[Approval]{Next: held.Next, Partial: held.Partial}
	for _, o := range held.Items {
		request := requests[o.OperationID]
		if request == nil { // Requests leaves out the large ones
			whole, err := s.GetOperation(ctx, o.OperationID)
			if err != nil {
				return Page[Approval]{}, err
			}
			request = whole.Request
		}
		if len(o.Holds) == 0 { // an approval that has expired leaves no hold
			o.Holds = []string{vocab.HoldApproval}
		}
		page.Items = append(page.Items, Approval{
			OperationID: o.OperationID, TaskID: o.TaskID, Tool: o.Tool, Request: request, Digest: o.Digest, Holds: o.Holds, CreatedAt: o.CreatedAt,
		})
	}
	return page, nil
}

// AwaitsOnlyRecovery reports whether a call has the hold "failover", and no other that needs approval. A failover or
// restore may have lost the record that such a call was sent. It is not offered for approval, because an approver
// cannot know whether it was sent.
func AwaitsOnlyRecovery(o store.OperationView) bool {
	return slices.Contains(o.Holds, vocab.HoldFailover) && !slices.ContainsFunc(o.Holds, func(reason string) bool {
		return reason != vocab.HoldFailover && vocab.HoldOf(reason).NeedsApproval
	})
}

// EnsureApproved is ApproveOperation for a caller that repeats its request after a lost response.
// It also succeeds if this actor has already approved this request.
func (s *Service) EnsureApproved(ctx context.Context, a store.Approval) error {
	return s.ignoreRepeat(ctx, a, vocab.OperationApproval, s.ApproveOperation(ctx, a))
}

// EnsureDenied is DenyOperation, but also succeeds if this actor has already denied this request.
func (s *Service) EnsureDenied(ctx context.Context, a store.Approval) error {
	return s.ignoreRepeat(ctx, a, vocab.OperationCancel, s.DenyOperation(ctx, a))
}

// ignoreRepeat returns the refusal of a decision, or nil if the same decision is in force.
func (s *Service) ignoreRepeat(ctx context.Context, a store.Approval, kind string, refusal error) error {
	if !errors.Is(refusal, protocol.ErrTerminal) && !errors.Is(refusal, protocol.ErrNotAllowed) {
		return refusal
	}
	ctx, err := s.admitOperation(ctx, a.OperationID)
	if err != nil {
		return err
	}
	o, err := s.store.GetOperation(ctx, a.OperationID)
	if err != nil {
		return err
	}
	if a.Digest, err = s.storedDigest(ctx, a.OperationID, a.Digest); err != nil {
		return err
	}
	// An amendment writes the same kind of entry as a denial, but its replacement may still be sent.
	if o.Digest != a.Digest || o.Amended != 0 {
		return refusal
	}
	// An approved call waits again when its approval expires, or after a failover.
	waiting, err := s.store.ListOperations(ctx, store.OperationFilter{RunID: o.RunID, NeedsApproval: true},
		store.Page{Limit: 1000, Before: o.CreatedAt.Add(time.Microsecond)})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(waiting, func(w store.OperationView) bool { return w.OperationID == o.OperationID }) {
		return refusal
	}
	events, err := s.store.OperationEvents(ctx, a.OperationID)
	if err != nil || isLastDecision(events, kind, a.Actor.Name) {
		return err
	}
	return refusal
}

func isLastDecision(events []store.OperationEvent, kind, actor string) bool {
	for _, e := range slices.Backward(events) {
		if e.Kind == vocab.OperationApproval || e.Kind == vocab.OperationCancel {
			var by struct {
				Actor string `json:"actor"`
			}
			return e.Kind == kind && json.Unmarshal(e.Evidence, &by) == nil && by.Actor == actor
		}
	}
	return false
}
