package dbquery

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const renewClaimSQL = `SELECT wanted, coalesce(progress, ''), stopped FROM leasehold.renew_claim($1, $2, $3, $4, nullif($5, ''))`

// Renewal is the database's reply to the renewal of a claim.
type Renewal struct {
	// Wanted is false once the run no longer wants the call.
	Wanted bool
	// Progress is the stored JSON, or empty.
	Progress string
	// Stopped is set if an operator has stopped the call. The claim was then not extended.
	Stopped bool
}

// RenewClaim extends a live claim or resend grant to ttl from now, and stores progress unless that is empty. It returns
// protocol.ErrClaimLost if the claim has ended.
func RenewClaim(ctx context.Context, db Database, c protocol.Claim, ttl time.Duration, progress json.RawMessage) (Renewal, error) {
	renew := dbcall.Retried("renew a claim", renewClaimSQL,
		string(c.OperationID), c.Owner.String(), int64(c.Revision), ttl.Milliseconds(), string(progress))
	rows, err := dbcall.Query(ctx, db.Pool(), renew, pgx.RowToStructByPos[Renewal])
	if err != nil {
		return Renewal{}, err
	}
	if len(rows) == 0 {
		return Renewal{}, protocol.ErrClaimLost
	}
	return rows[0], nil
}
