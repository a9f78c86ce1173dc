package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// -- name: AuthorizeResend
const authorizeResendSQL = `SELECT outcome, status, revision, why FROM leasehold.authorize_resend($1, $2, $3, $4, $5)`

// AuthorizeResend records an operator's permission to send an unknown operation once more, under
// the same id. acceptDuplicate accepts a second effect from a tool that does not deduplicate. A
// reconciler sends the operation once no earlier sender can be alive.
//
// The error wraps ErrNotFound, ErrTerminal, ErrConflict (the revision has changed), ErrNotAllowed
// (the message says why), ErrSecondPerson (a second operator must confirm) or ErrInvalid.
func (s *Store) AuthorizeResend(
	ctx context.Context, id protocol.OperationID, revision protocol.Revision, acceptDuplicate bool, by Actor,
) error {
	return s.operatorAction(ctx, fmt.Sprintf("authorize resend of operation %s", id), authorizeResendSQL,
		string(id), int64(revision), acceptDuplicate, by.Name, by.Reason)
}

// -- name: SettleOperation
const settleOperationSQL = `SELECT outcome, status, revision, why FROM leasehold.settle_operation($1, $2, $3, $4, $5, $6)`

// SettleOperation records that the possible effect of an unknown operation has been compensated, by
// a succeeded operation or by an external action. The operation stays unknown. The errors are those
// of [Store.AuthorizeResend].
func (s *Store) SettleOperation(ctx context.Context, q Settlement) error {
	return s.operatorAction(ctx, fmt.Sprintf("settle operation %s", q.OperationID), settleOperationSQL,
		string(q.OperationID), int64(q.Revision), string(q.CompensatedBy), q.External, q.Actor.Name, q.Actor.Reason)
}

func (s *Store) operatorAction(ctx context.Context, verb, sql string, args ...any) error {
	type row struct {
		Outcome  string
		Status   *string
		Revision *int64
		Why      *string
	}
	rows, err := query(ctx, s, once(verb, sql, args...), pgx.RowToStructByPos[row])
	if err != nil {
		return err
	}
	switch r := rows[0]; r.Outcome {
	case "ok":
		return nil
	case "missing":
		return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "terminal":
		return fmt.Errorf("%s: %w: %s", verb, protocol.ErrTerminal, deref(r.Status))
	case "conflict":
		return fmt.Errorf("%s: %w: the operation is now at revision %d", verb, protocol.ErrConflict, deref(r.Revision))
	case "proposed":
		return fmt.Errorf("%s: %w: the proposal is recorded and expires in 24 hours", verb, protocol.ErrSecondPerson)
	case "same_person":
		return fmt.Errorf("%s: %w: this operator made the proposal", verb, protocol.ErrSecondPerson)
	default:
		return fmt.Errorf("%s: %w: %s", verb, protocol.ErrNotAllowed, deref(r.Why))
	}
}

// MaxQueried is the most operations that one call of [Store.QueryDoubts] schedules.
const MaxQueried = 1000

// -- name: QueryDoubts
const queryDoubtsSQL = `SELECT brought, in_hand, not_in_doubt, cannot_be_asked, "left"
  FROM leasehold.query_doubts($1, $2, $3, $4, $5)`

// QueryDoubts makes unknown operations due now, so that a reconciler queries their tools. It
// changes nothing else. It selects ids, or if ids is empty, the operations of tool ("" for all
// tools).
func (s *Store) QueryDoubts(ctx context.Context, ids []protocol.OperationID, tool string, by Actor) (Queried, error) {
	texts := mapSlice(ids, func(id protocol.OperationID) string { return string(id) })
	return queryRow(ctx, s, retried("query unknown operations", queryDoubtsSQL, texts, tool, MaxQueried, by.Name, by.Reason),
		pgx.RowToStructByPos[Queried])
}

// -- name: ReadDesk
const readDeskSQL = `SELECT status, revision, capabilities, run_live, coalesce(last_basis, ''), none_executed, seen_succeeded,
    resend_after_ms, retention_left_ms, settled, in_hand_ms, paused_ms, authorized, needs_approval, contradictions
  FROM leasehold.read_desk($1)`

// ReadDesk reads the facts that determine which actions an operator may take on an operation. The
// error wraps ErrNotFound.
func (s *Store) ReadDesk(ctx context.Context, id protocol.OperationID) (Desk, error) {
	list, err := query(ctx, s, retried("read operation state", readDeskSQL, string(id)), func(row pgx.CollectableRow) (Desk, error) {
		var (
			d                                 Desk
			resend, retention, inHand, paused int64
		)
		err := row.Scan((*string)(&d.Status), (*int64)(&d.Revision), (*[]byte)(&d.Capabilities), &d.RunLive, &d.LastBasis,
			&d.NoneExecuted, &d.SeenSucceeded, &resend, &retention, &d.Settled, &inHand, &paused, &d.Authorized,
			&d.NeedsApproval, &d.Contradictions)
		d.ResendAfter, d.RetentionLeft, d.InHand, d.Paused = millis(resend), millis(retention), millis(inHand), millis(paused)
		return d, err
	})
	return one("operation "+string(id), list, err)
}
