package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const authorizeResendSQL = `SELECT outcome, status, revision, why FROM leasehold.authorize_resend($1, $2, $3, $4, $5)`

// AuthorizeResend records an operator's permission to send an unknown operation once more, under the same id.
// acceptDuplicate accepts a second effect from a tool that does not deduplicate. A reconciler makes the resend when no
// earlier attempt can still be in flight.
//
// The error wraps ErrNotFound, ErrTerminal, ErrConflict (the revision has changed), ErrNotAllowed
// (the message says why), ErrSecondPerson (a second operator must confirm) or ErrInvalid.
func (s *Store) AuthorizeResend(
	ctx context.Context, id protocol.OperationID, revision protocol.Revision, acceptDuplicate bool, by Actor,
) error {
	return s.operatorAction(ctx, fmt.Sprintf("authorize resend of operation %s", id), authorizeResendSQL,
		string(id), int64(revision), acceptDuplicate, by.Name, by.Reason)
}

const stopOperationSQL = `SELECT outcome, status, revision, why FROM leasehold.stop_operation($1, $2, $3)`

// StopOperation stops a resumable call that has been sent. Its function's context ends at the next renewal. Its work stays, and it
// gets no further attempt until [Store.AuthorizeResend]. The error wraps ErrNotFound, ErrTerminal, ErrNotAllowed or ErrInvalid.
func (s *Store) StopOperation(ctx context.Context, id protocol.OperationID, by Actor) error {
	return s.operatorAction(ctx, fmt.Sprintf("stop operation %s", id), stopOperationSQL, string(id), by.Name, by.Reason)
}

const settleOperationSQL = `SELECT outcome, status, revision, why FROM leasehold.settle_operation($1, $2, $3, $4, $5, $6, $7)`

// SettleOperation records that an effect has been undone in another way, or that it will not be undone. The operation
// must be unknown or succeeded, and keeps its status. A succeeded operation must have a compensation, unless its task
// or an ancestor has failed or been cancelled. q.GiveUp requires a succeeded operation that has a compensation.
//
// If a compensation run has failed to undo this effect, it is retried to undo the remaining effects. The errors are
// those of [Store.AuthorizeResend].
func (s *Store) SettleOperation(ctx context.Context, q Settlement) error {
	return s.operatorAction(ctx, fmt.Sprintf("settle operation %s", q.OperationID), settleOperationSQL,
		string(q.OperationID), int64(q.Revision), string(q.CompensatedBy), q.External, q.GiveUp, q.Actor.Name, q.Actor.Reason)
}

// MaxQueried is the most operations that one call of [Store.QueryDoubts] schedules.
const MaxQueried = 1000

const queryDoubtsSQL = `SELECT brought, in_hand, not_in_doubt, cannot_be_asked, "left"
  FROM leasehold.query_doubts($1, $2, $3, $4, $5)`

// QueryDoubts makes unknown operations due now, so that a reconciler queries their tools. It selects ids, or if ids is
// empty, the operations of tool ("" for all tools). It skips operations that a reconciler has claimed, and those whose
// tool has no query.
func (s *Store) QueryDoubts(ctx context.Context, ids []protocol.OperationID, tool string, by Actor) (Queried, error) {
	return queryRow(ctx, s, retried("query unknown operations", queryDoubtsSQL, textArray(ids), tool, MaxQueried, by.Name, by.Reason),
		pgx.RowToStructByPos[Queried])
}

const readDeskSQL = `SELECT status, revision, capabilities AS raw_capabilities, run_live, coalesce(last_basis, '') AS last_basis, none_executed,
    seen_succeeded, resend_after_ms, retention_left_ms, settled, in_hand_ms, paused_ms, authorized, needs_approval, contradictions,
    leasehold.has_hold($1, 'failover') AS lost_history, leasehold.holds_of($1) AS holds
  FROM leasehold.read_desk($1)`

// ReadDesk reads the facts that determine which actions an operator may take on an operation. The
// error wraps ErrNotFound.
func (s *Store) ReadDesk(ctx context.Context, id protocol.OperationID) (Desk, error) {
	list, err := query(ctx, s, retried("read operation state", readDeskSQL, string(id)), scanDesk)
	return one("operation "+string(id), list, err)
}

func scanDesk(row pgx.CollectableRow) (Desk, error) {
	v, err := pgx.RowToStructByNameLax[struct {
		Desk
		RawCapabilities                                    []byte
		ResendAfterMS, RetentionLeftMS, InHandMS, PausedMS pgtype.Int8
	}](row)
	d := v.Desk
	d.Capabilities = v.RawCapabilities
	d.ResendAfter, d.RetentionLeft = millis(v.ResendAfterMS.Int64), millis(v.RetentionLeftMS.Int64)
	d.InHand, d.Paused = millis(v.InHandMS.Int64), millis(v.PausedMS.Int64)
	return d, err
}
