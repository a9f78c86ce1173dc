package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// -- name: JudgeApproval
const judgeApprovalSQL = `SELECT outcome, status, revision FROM leasehold.judge_approval($1, $2, $3, $4, $5, $6)`

// ApproveOperation allows an operation that needs approval to be sent within a.ValidFor. The error
// wraps ErrNotFound, ErrTerminal (the operation is final), ErrConflict (the digest does not match),
// ErrNotAllowed (no approval is needed) or ErrInvalid.
func (s *Store) ApproveOperation(ctx context.Context, a Approval) error {
	return s.decideApproval(ctx, "approve", true, a)
}

// DenyOperation cancels an operation that needs approval, so it is never sent. It ignores
// a.ValidFor and returns the same errors as ApproveOperation.
func (s *Store) DenyOperation(ctx context.Context, a Approval) error {
	return s.decideApproval(ctx, "deny", false, a)
}

func (s *Store) decideApproval(ctx context.Context, verb string, approve bool, a Approval) error {
	type row struct {
		Outcome  string
		Status   *string
		Revision *int64
	}
	verb = fmt.Sprintf("%s operation %s", verb, a.OperationID)
	rows, err := query(ctx, s, once(verb, judgeApprovalSQL,
		string(a.OperationID), a.Digest, approve, a.ValidFor.Milliseconds(), a.Actor.Name, a.Actor.Reason,
	), pgx.RowToStructByPos[row])
	if err != nil {
		return err
	}
	switch r := rows[0]; r.Outcome {
	case "ok":
		if approve {
			s.notifier.send(ChannelOperations)
		} else {
			s.notifier.send(ChannelResults)
			s.notifier.send(ChannelRuns)
		}
		return nil
	case "missing":
		return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "terminal":
		return fmt.Errorf("%s: %w: %s", verb, protocol.ErrTerminal, deref(r.Status))
	case "conflict":
		return fmt.Errorf("%s: %w: the request digest does not match", verb, protocol.ErrConflict)
	default:
		return fmt.Errorf("%s: %w: the operation is %s and does not need approval", verb, protocol.ErrNotAllowed, deref(r.Status))
	}
}
