package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// -- name: GrantResend
const grantResendSQL = `SELECT outcome, revision, why FROM leasehold.grant_resend($1, $2, $3, $4, $5)`

// GrantResend journals the permission to send a doubt once more under its own
// id, within ttl. The returned claim bears the new revision: results are
// written with it. The error wraps ErrNotAllowed (the message says why),
// ErrClaimLost, ErrBusy or ErrOutcomeUnknown; then nothing may be sent. After
// ErrOutcomeUnknown, repeat the call with the same call id.
func (s *Store) GrantResend(
	ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration,
) (protocol.Claim, error) {
	return s.grant(ctx, "re-send", grantResendSQL, c, call, ttl)
}

// -- name: GrantCancel
const grantCancelSQL = `SELECT outcome, revision, why FROM leasehold.grant_cancel($1, $2, $3, $4, $5)`

// GrantCancel journals that the tool is asked to give a doubt up, within ttl.
// The claim that it returns and its errors are as for [Store.GrantResend].
func (s *Store) GrantCancel(
	ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration,
) (protocol.Claim, error) {
	return s.grant(ctx, "cancellation", grantCancelSQL, c, call, ttl)
}

func (s *Store) grant(
	ctx context.Context, what, sql string, c protocol.Claim, call protocol.CallID, ttl time.Duration, more ...any,
) (protocol.Claim, error) {
	type row struct {
		Outcome  string
		Revision int64
		Why      *string
	}
	verb := fmt.Sprintf("grant %s of %s", what, c.OperationID)
	rows, err := query(ctx, s, retried(verb, sql, append([]any{
		string(c.OperationID), c.Owner.String(), int64(c.Revision), uuid.UUID(call), ttl.Milliseconds(),
	}, more...)...), pgx.RowToStructByPos[row])
	if err != nil {
		return protocol.Claim{}, err
	}
	r := rows[0]
	switch r.Outcome {
	case "ok":
		// The caller may be repeating a call whose commit has not reached the standby.
		if err := barrier(ctx, s.pool); err != nil {
			return protocol.Claim{}, fmt.Errorf("%s: %w: %w", verb, protocol.ErrOutcomeUnknown, err)
		}
		c.Revision = protocol.Revision(r.Revision)
		return c, nil
	case "not_allowed":
		return protocol.Claim{}, fmt.Errorf("%s: %w: %s", verb, protocol.ErrNotAllowed, deref(r.Why))
	case "limited":
		return protocol.Claim{}, fmt.Errorf("%s: %w: %w: %s", verb, protocol.ErrNotAllowed, ErrFleetLimit, deref(r.Why))
	case "missing":
		return protocol.Claim{}, fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	default:
		return protocol.Claim{}, fmt.Errorf("%s: %w", verb, protocol.ErrClaimLost)
	}
}
