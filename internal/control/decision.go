package control

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// CheckResolution validates a decision. A decision that an operation succeeded should give the effect's id at the remote service,
// or set noRemoteID to state that the effect has no id.
//
// Omitting both is only a warning, because the decision is valid without an id.
func CheckResolution(d store.Decision, noRemoteID bool) (warning, err error) {
	warning = require(d.Status != protocol.OperationSucceeded || d.RemoteID != "" || noRemoteID,
		"remote_id", "is missing: give the effect's id at the remote service, or state that it has none")
	return warning, cmp.Or(
		CheckReason(d.Actor),
		require(d.RemoteID == "" || !noRemoteID, "remote_id", "cannot be given for an effect that is stated to have none"),
		require(d.Result == nil || json.Valid(d.Result), "result", `must be JSON, such as {"id": "ch_1"}`),
	)
}

// DecideOperation resolves an unknown operation. It can also mark a prepared one as succeeded, if a failover or
// restore has lost the record of its send. d.Result must pass CheckResult, and the tool's data policy applies to it.
func (s *Service) DecideOperation(ctx context.Context, d store.Decision) (protocol.Revision, error) {
	ctx, err := s.admitOperation(ctx, d.OperationID)
	if err != nil {
		return 0, err
	}
	_, err = CheckResolution(d, false)
	if err == nil && d.Status == protocol.OperationSucceeded {
		_, err = s.CheckResult(ctx, d.OperationID, d.Result)
	}
	if err == nil && d.Result != nil {
		d.Result, err = s.protectResult(ctx, d.OperationID, d.Result)
	}
	if err != nil {
		return 0, err
	}
	revision, err := s.store.DecideOperation(ctx, d)
	return revision, s.logInput(ctx, err, "resolution", d.Actor, operationAttr(d.OperationID), slog.String("status", string(d.Status)))
}

// AmendOperation replaces the request of an unsent operation. Fields that still hold their
// mask keep their stored value.
func (s *Service) AmendOperation(ctx context.Context, a store.Amendment) (protocol.OperationID, error) {
	ctx, err := s.admitOperation(ctx, a.OperationID)
	if err != nil {
		return "", err
	}
	err = cmp.Or(CheckReason(a.Actor), require(json.Valid(a.Request), "request", "must be JSON"))
	if err == nil {
		a.Request, err = s.protectRequest(ctx, a.OperationID, a.Request)
	}
	if err == nil {
		a.Digest, err = s.storedDigest(ctx, a.OperationID, a.Digest)
	}
	if err != nil {
		return "", err
	}
	amended, err := s.store.AmendOperation(ctx, a)
	return amended, s.logInput(ctx, err, "amendment", a.Actor, operationAttr(a.OperationID))
}

func checkApproval(a store.Approval) error {
	return cmp.Or(CheckReason(a.Actor), require(a.Digest != "", "request_digest", "must be given"))
}

// ApproveOperation allows a held operation to be sent once.
func (s *Service) ApproveOperation(ctx context.Context, a store.Approval) error {
	ctx, err := s.admitOperation(ctx, a.OperationID)
	if err != nil {
		return err
	}
	if err := cmp.Or(checkApproval(a), checkDuration("valid_for", a.ValidFor, 30)); err != nil {
		return err
	}
	if a.Digest, err = s.storedDigest(ctx, a.OperationID, a.Digest); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.ApproveOperation(ctx, a), "approval", a.Actor, operationAttr(a.OperationID))
}

// DenyOperation cancels an operation that is held for approval.
func (s *Service) DenyOperation(ctx context.Context, a store.Approval) error {
	ctx, err := s.admitOperation(ctx, a.OperationID)
	if err != nil {
		return err
	}
	if err := checkApproval(a); err != nil {
		return err
	}
	if a.Digest, err = s.storedDigest(ctx, a.OperationID, a.Digest); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.DenyOperation(ctx, a), "denial", a.Actor, operationAttr(a.OperationID))
}

// AuthorizeResend allows one more send of an unknown operation under the same id.
func (s *Service) AuthorizeResend(ctx context.Context, id protocol.OperationID, seen protocol.Revision, acceptDuplicate bool, by store.Actor) error {
	ctx, err := s.admitOperation(ctx, id)
	if err != nil {
		return err
	}
	if err := CheckReason(by); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.AuthorizeResend(ctx, id, seen, acceptDuplicate, by), "resend", by, operationAttr(id))
}

// StopOperation stops a resumable call, and keeps its work.
func (s *Service) StopOperation(ctx context.Context, id protocol.OperationID, by store.Actor) error {
	ctx, err := s.admitOperation(ctx, id)
	if err = cmp.Or(err, CheckReason(by)); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.StopOperation(ctx, id, by), "stop", by, operationAttr(id))
}

// SettleOperation marks an effect as undone, or gives up its undo.
func (s *Service) SettleOperation(ctx context.Context, q store.Settlement) error {
	ctx, err := s.admitOperation(ctx, q.OperationID)
	if err != nil {
		return err
	}
	if err := cmp.Or(CheckReason(q.Actor),
		require(!q.GiveUp || q.CompensatedBy == "" && q.External == "", "give_up", "cannot be combined with what has undone the effect"),
		require(q.GiveUp || (q.CompensatedBy == "") != (q.External == ""), "compensated_by", "or an external reference must be given, but not both")); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.SettleOperation(ctx, q), "settlement", q.Actor, operationAttr(q.OperationID), slog.Bool("give_up", q.GiveUp))
}

// AcknowledgeContradiction records that contradicting evidence was reviewed.
func (s *Service) AcknowledgeContradiction(ctx context.Context, id protocol.OperationID, by store.Actor) (int, error) {
	ctx, err := s.admitOperation(ctx, id)
	if err != nil {
		return 0, err
	}
	if err := CheckReason(by); err != nil {
		return 0, err
	}
	return s.store.AcknowledgeContradiction(ctx, id, by)
}

// AllowRepeat lets the next operation with the intent of a succeeded one be sent.
func (s *Service) AllowRepeat(ctx context.Context, id protocol.OperationID, by store.Actor) error {
	ctx, err := s.admitOperation(ctx, id)
	if err != nil {
		return err
	}
	if err := CheckReason(by); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.AllowRepeat(ctx, id, by), "allow-repeat", by, operationAttr(id))
}

// QueryDoubts makes the reconcilers look up unknown operations at once. It covers the operations in ids. If ids is
// empty, it covers all unknown operations of tool, or of every tool if tool is empty too.
func (s *Service) QueryDoubts(ctx context.Context, ids []protocol.OperationID, tool string, by store.Actor) (store.Queried, error) {
	if err := CheckReason(by); err != nil {
		return store.Queried{}, err
	}
	if len(ids) > 0 { // without ids the query covers all tenants, so a limited caller stays refused
		var err error
		open := ctx
		for _, id := range ids {
			if open, err = s.admitOperation(ctx, id); err != nil {
				return store.Queried{}, err
			}
		}
		ctx = open
	}
	return s.store.QueryDoubts(ctx, ids, tool, by)
}

// AssignOperation sets an operation's assignee.
func (s *Service) AssignOperation(ctx context.Context, a store.Assignment) error {
	ctx, err := s.admitOperation(ctx, a.OperationID)
	if err != nil {
		return err
	}
	if err := CheckReason(a.Actor); err != nil {
		return err
	}
	return s.store.AssignOperation(ctx, a)
}

// CheckSnooze requires a reason and either a duration or an end time.
func CheckSnooze(z store.Snooze) error {
	err := cmp.Or(CheckReason(z.Actor), require((z.For == 0) != z.Until.IsZero(), "for", "or until must be given, but not both"))
	if err != nil || z.For == 0 {
		return err
	}
	return checkDuration("for", z.For, 7)
}

// SnoozeOperation hides an operation from the inbox until the returned time.
func (s *Service) SnoozeOperation(ctx context.Context, z store.Snooze) (time.Time, error) {
	ctx, err := s.admitOperation(ctx, z.OperationID)
	if err != nil {
		return time.Time{}, err
	}
	if err := CheckSnooze(z); err != nil {
		return time.Time{}, err
	}
	return s.store.SnoozeOperation(ctx, z)
}
