package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ClampedLease is a lease whose expiry lay too far in the future.
type ClampedLease struct {
	Lease protocol.Lease
	// By is how much longer than intended the lease would have lasted.
	By time.Duration
}

const clampLeasesSQL = `SELECT run_id, owner, epoch, clamped_ms FROM leasehold.clamp_leases($1)`

// ClampLeases shortens up to limit leases that would outlast their TTL because the database clock
// was set back. It writes to the audit log.
func (s *Store) ClampLeases(ctx context.Context, limit int) ([]ClampedLease, error) {
	return query(ctx, s, s.shrinking(retried("clamp leases", clampLeasesSQL, limit)), func(row pgx.CollectableRow) (c ClampedLease, err error) {
		var owner *string
		err = row.Scan((*uuid.UUID)(&c.Lease.RunID), &owner, (*int64)(&c.Lease.Epoch), (*milliseconds)(&c.By))
		c.Lease.Owner = parseOwner(owner)
		return c, err
	})
}
