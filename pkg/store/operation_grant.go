package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const grantResendSQL = `SELECT outcome, revision, why FROM leasehold.grant_resend($1, $2, $3, $4, $5)`

// GrantResend journals the permission to send an unknown operation once more within ttl, under the
// same id. Results must be written with the returned claim, which has the new revision.
//
// After an error, nothing may be sent. The error wraps ErrNotAllowed (the message says why), ErrClaimLost, ErrNotFound,
// ErrBusy or ErrOutcomeUnknown. After ErrOutcomeUnknown, repeat the call with the same call id.
func (s *Store) GrantResend(
	ctx context.Context, c protocol.Claim, call protocol.CallID, ttl time.Duration,
) (protocol.Claim, error) {
	return s.grant(ctx, "re-send", grantResendSQL, c, call, ttl)
}

const grantCancelSQL = `SELECT outcome, revision, why FROM leasehold.grant_cancel($1, $2, $3, $4, $5)`

// GrantCancel journals the permission to send a cancellation of an unknown operation within ttl.
// Its results are those of [Store.GrantResend].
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
		// If the caller is repeating a call whose reply was lost, the grant's commit may not have reached the standby. Wait until
		// it has. Otherwise a failover could lose the record of a request that the caller is about to send.
		if err := dbcall.Barrier(ctx, s.pool); err != nil {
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
