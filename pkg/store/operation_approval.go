package store

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const judgeApprovalSQL = `SELECT outcome, status, revision FROM leasehold.judge_approval($1, $2, $3, $4, $5, $6)`

// ApproveOperation allows an operation that needs approval to be sent within a.ValidFor. The error
// wraps ErrNotFound, ErrTerminal (the operation is final), ErrConflict (the digest does not match),
// ErrNotAllowed (no approval is needed, or the tool needs another approver) or ErrInvalid.
func (s *Store) ApproveOperation(ctx context.Context, a Approval) error {
	return s.decideApproval(ctx, "approve", true, a)
}

// DenyOperation cancels an operation that needs approval, so it is never sent. It ignores a.ValidFor. Its errors are
// those of [Store.ApproveOperation], except that a denial never needs another approver.
func (s *Store) DenyOperation(ctx context.Context, a Approval) error {
	return s.decideApproval(ctx, "deny", false, a)
}

func (s *Store) decideApproval(ctx context.Context, verb string, approve bool, a Approval) error {
	verb = fmt.Sprintf("%s operation %s", verb, a.OperationID)
	r, err := s.act(ctx, verb, judgeApprovalSQL,
		string(a.OperationID), a.Digest, approve, a.ValidFor.Milliseconds(), a.Actor.Name, a.Actor.Reason)
	switch {
	case err != nil:
		return err
	case r.Outcome == "conflict":
		return fmt.Errorf("%s: %w: the request digest does not match", verb, protocol.ErrConflict)
	case r.Outcome == "creator":
		return r.err(verb, "the tool has separate_approver, and "+a.Actor.Name+" created the task; another operator must approve")
	case r.Outcome == "amender":
		return r.err(verb, "the tool has separate_approver, and "+a.Actor.Name+" amended the request; another operator must approve")
	case r.Outcome == "unknown_creator":
		return r.err(verb, "the tool has separate_approver, and the task or its schedule is too old to have a recorded creator; deny it and create it again")
	case r.Outcome == "key_used":
		return r.err(verb, "a lost history has used its idempotency key for another request; deny or amend it")
	case r.Outcome != "ok":
		return r.err(verb, fmt.Sprintf("the operation is %s and does not need approval", r.Status))
	case approve:
		s.notifier.send(ChannelOperations)
	default:
		s.notifier.send(ChannelResults)
		s.notifier.send(ChannelRuns)
	}
	return nil
}
