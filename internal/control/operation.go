package control

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// GetOperation returns an operation with its request and result.
func (s *Service) GetOperation(ctx context.Context, id protocol.OperationID) (store.OperationView, error) {
	ctx, err := s.admitOperation(ctx, id)
	if err != nil {
		return store.OperationView{}, err
	}
	o, err := s.store.GetOperation(ctx, id)
	if err != nil {
		return store.OperationView{}, err
	}
	family, err := s.familyMask(ctx, o.RunID)
	if err != nil {
		return store.OperationView{}, err
	}
	masked := []store.OperationView{maskOperation(o, family)}
	err = s.explainOperations(ctx, masked)
	return masked[0], err
}

// explainOperations sets the last responses and unread messages of operations, and masks their digests.
func (s *Service) explainOperations(ctx context.Context, operations []store.OperationView) error {
	each := make([]*store.OperationView, len(operations))
	for i := range operations {
		each[i] = &operations[i]
	}
	return s.explainEach(ctx, each)
}

func (s *Service) explainEach(ctx context.Context, operations []*store.OperationView) error {
	responses := responseTargets{}
	unread := unreadTargets{}
	for _, o := range operations {
		responses.addOperation(o)
		unread.addOperation(o)
	}
	if err := s.maskDigests(ctx, operations...); err != nil {
		return err
	}
	if err := s.setUnread(ctx, unread); err != nil {
		return err
	}
	return s.describeResponses(ctx, responses)
}

// ListOperations returns up to p.Limit operations, newest first.
func (s *Service) ListOperations(ctx context.Context, f store.OperationFilter, p store.Page) ([]store.OperationView, error) {
	if IsLimited(ctx) {
		return fill(p, func(p store.Page) (Page[store.OperationView], error) { return s.scopedOperations(ctx, f, p) })
	}
	list, err := s.store.ListOperations(ctx, f, p)
	if err != nil {
		return nil, err
	}
	return s.maskOperations(ctx, list)
}

// Operations returns a page of operations, and limits the rows that it scans. If f filters only by
// status and tool, the rows are ordered as store.OperationPage describes.
func (s *Service) Operations(ctx context.Context, f store.OperationFilter, p store.Page) (Page[store.OperationView], error) {
	if IsLimited(ctx) {
		return s.scopedOperations(ctx, f, p)
	}
	if f != (store.OperationFilter{Status: f.Status, Tool: f.Tool}) || !p.Before.IsZero() {
		return s.ScanOperations(ctx, f, p)
	}
	page, err := s.store.BrowseOperations(ctx, store.OperationQuery{Status: f.Status, Tool: f.Tool, After: p.After, Limit: min(p.Limit, maxBrowsed)})
	if err == nil {
		err = s.explainOperations(ctx, page.Operations)
	}
	return Page[store.OperationView]{page.Operations, page.Next, page.Partial}, err
}

// ScanOperations is ListOperations at a bounded cost. It is not limited to the caller's tenants.
func (s *Service) ScanOperations(ctx context.Context, f store.OperationFilter, p store.Page) (Page[store.OperationView], error) {
	page, err := scanPage(p, OperationCursor, func(p store.Page) ([]store.OperationView, store.Cursor, error) {
		return s.store.ScanOperations(ctx, f, p)
	})
	if err == nil {
		page.Items, err = s.maskOperations(ctx, page.Items)
	}
	return page, err
}

// OperationEvents returns an operation's transitions and evidence, oldest first.
func (s *Service) OperationEvents(ctx context.Context, id protocol.OperationID) ([]store.OperationEvent, error) {
	ctx, err := s.admitOperation(ctx, id)
	if err != nil {
		return nil, err
	}
	o, err := s.store.GetOperation(ctx, id)
	if err != nil {
		return nil, err
	}
	family, err := s.familyMask(ctx, o.RunID)
	if err != nil {
		return nil, err
	}
	events, err := s.store.OperationEvents(ctx, id)
	return maskEvents(o, events, family), err
}

// Requests returns the requests of operations, except those over 32 kB.
func (s *Service) Requests(ctx context.Context, ids []protocol.OperationID) (map[protocol.OperationID]json.RawMessage, error) {
	ctx, ids, err := admitOperations(ctx, ids)
	if err != nil {
		return nil, err
	}
	operations, err := s.store.BrowseRequests(ctx, ids)
	if err != nil {
		return nil, err
	}
	masked, err := s.maskOperations(ctx, slices.Collect(maps.Values(operations)))
	requests := make(map[protocol.OperationID]json.RawMessage, len(masked))
	for _, o := range masked {
		requests[o.OperationID] = o.Request
	}
	return requests, err
}

// Review holds the decisions available for an operation and the facts behind them.
type Review struct {
	Choices []tools.Choice
	Facts   store.Desk
	// Capabilities are those of the tool when the operation was planned.
	Capabilities tools.Capabilities
	// NeedsResult is set if the operation cannot be marked succeeded without a result.
	NeedsResult bool
	// Running is nil unless a sender waits for a response.
	Running *dbquery.RunningAttempt
}

// Review returns which decisions are allowed now, and why the others are not.
func (s *Service) Review(ctx context.Context, id protocol.OperationID) (Review, error) {
	ctx, err := s.admitOperation(ctx, id)
	if err != nil {
		return Review{}, err
	}
	d, err := s.store.ReadDesk(ctx, id)
	if err != nil {
		return Review{}, err
	}
	caps, err := tools.ParseCapabilities(d.Capabilities)
	if err != nil {
		caps = tools.Capabilities{Class: tools.ClassNone} // the most cautious class
	}
	limits, err := dbquery.ReadDecisionLimits(ctx, s.store, id)
	if err != nil {
		return Review{}, err
	}
	// An authorized resend counts as pending only if the database will allow it. One that was safe when it was authorized
	// may no longer be, as when its key has expired. The operator can then authorize it again, and accept a duplicate.
	pending := d.Authorized && (limits.AcceptedDuplicate || !limits.SkipsOnceWithin && (d.NoneExecuted || d.RetentionLeft > 0 || caps.Repeatable && caps.RetentionMS == 0))
	choices := tools.Choices(caps, tools.Desk{
		Status: string(d.Status),
		Facts: tools.Facts{
			Basis: tools.Kind(d.LastBasis), CoversAll: d.NoneExecuted, RunLive: d.RunLive,
			ResendAfter: d.ResendAfter, RetentionLeft: d.RetentionLeft, MayForgetID: resolution.MayForgetID(caps, d.RetentionLeft), Authorized: pending,
		},
		SeenSucceeded: d.SeenSucceeded, Settled: d.Settled, InHand: d.InHand, Paused: d.Paused,
		NeedsApproval: d.NeedsApproval, Contradicted: d.Contradictions > 0,
	})
	r := Review{Facts: d, Capabilities: caps, Choices: afterLostHistory(d, withinLimits(d, limits, choices))}
	if caps.HeartbeatMS > 0 && d.Status == protocol.OperationUnknown {
		explainResumableChoices(r.Choices)
	}
	if caps.HeartbeatMS > 0 && (d.Status == protocol.OperationUnknown || d.Status == protocol.OperationDispatching) {
		r.Choices = append(r.Choices, stopChoice(limits.Stopped))
	}
	if d.Status == protocol.OperationDispatching || d.InHand > 0 {
		if r.Running, err = dbquery.ReadRunningAttempt(ctx, s.store, id); err != nil {
			return Review{}, err
		}
	}
	if len(r.Choices) == 0 || r.Choices[0].Decision != tools.DecideHappened {
		return r, nil
	}
	uses, err := s.resultUses(ctx, id)
	if len(uses) > 0 {
		happened := &r.Choices[0]
		happened.ResultFields = uses.Fields()
		happened.Why = strings.TrimPrefix(happened.Why+"; give the result: "+uses.String(), "; ")
		r.NeedsResult = uses.NeedResult()
	}
	return r, err
}

// withinLimits makes the choices agree with what the database would refuse.
func withinLimits(d store.Desk, limits dbquery.DecisionLimits, choices []tools.Choice) []tools.Choice {
	for i, c := range choices {
		switch {
		case !c.Allowed:
		case limits.EffectMayChange && (c.Decision == tools.DecideHappened || c.Decision == tools.DecideSettle):
			choices[i] = tools.Choice{Decision: c.Decision, Why: "a request may still be in flight, and change the effect", NotBefore: d.ResendAfter}
		case limits.SkipsOnceWithin && c.Decision == tools.DecideResend:
			choices[i].AcceptDuplicate = true
			choices[i].Why = "the call is older than its tool's once_within, so another task may make the same call"
		}
	}
	return choices
}

// afterLostHistory adapts the choices for an operation that may have been sent before a failover or restore lost the record of it.
func afterLostHistory(d store.Desk, choices []tools.Choice) []tools.Choice {
	const lost = "a failover may have lost the record of a send"
	for i, c := range choices {
		switch {
		case !c.Allowed:
		case c.Decision == tools.DecideResend && slices.Contains(d.Holds, vocab.HoldWithdrawn):
			choices[i] = tools.Choice{Decision: c.Decision, Why: "its run gave it up before it was approved or released"}
		case c.Decision == tools.DecideResend && slices.Contains(d.Holds, vocab.HoldFailover):
			choices[i].AcceptDuplicate, choices[i].Why = true, lost+", so a resend can cause a second effect"
		case c.Decision == tools.DecideApprove && slices.Contains(d.Holds, vocab.HoldFailover) && slices.Contains(d.Holds, vocab.HoldApproval):
			choices[i].Why = lost + ", so the call then still waits for the recovery"
		// Warn of a possible earlier send. For an approval, warn only if the call has the hold "failover". Until the call gets that hold,
		// the service would still recognize a second send by the call's idempotency key, so approving is safe.
		case d.LostHistory && d.Status == protocol.OperationPrepared && (c.Decision != tools.DecideApprove || slices.Contains(d.Holds, vocab.HoldFailover)):
			choices[i].Why = lost + ": choose this only if the remote service does not have the effect"
		}
	}
	if d.LostHistory && d.Status == protocol.OperationPrepared && !slices.Contains(d.Holds, vocab.HoldRepeat) {
		return slices.Insert(choices, 0, tools.Choice{Decision: tools.DecideHappened, Allowed: true, Why: lost})
	}
	return choices
}

// Choices returns the choices of Review.
func (s *Service) Choices(ctx context.Context, id protocol.OperationID) ([]tools.Choice, error) {
	r, err := s.Review(ctx, id)
	return r.Choices, err
}
