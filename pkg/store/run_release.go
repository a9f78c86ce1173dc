package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// pendingRelease is a lease in the batcher, with its outcome.
type pendingRelease struct {
	lease protocol.Lease
	err   error
}

// newReleaseBatcher lets the releases of a draining worker share transactions.
func (s *Store) newReleaseBatcher() *batch.Batcher[*pendingRelease] {
	return batch.New(batch.Config[*pendingRelease]{
		Flush: s.flushReleases,
		Key:   func(p *pendingRelease) string { return string(p.lease.RunID[:]) },
	})
}

// ReleaseLease gives up a run whose work has stopped, and queues the run at once. The acquisition no longer counts as
// one of the run's attempts. An error needs no handling, because the lease expires anyway. The error wraps
// ErrLeaseLost, or ErrBusy if the row was locked.
func (s *Store) ReleaseLease(ctx context.Context, lease protocol.Lease) error {
	p := &pendingRelease{lease: lease}
	err := s.releases.Do(ctx, p)
	if err == nil {
		err = p.err
	}
	if err != nil {
		return fmt.Errorf("release lease of %s: %w", lease, err)
	}
	s.notifier.send(ChannelRuns)
	return nil
}

const releaseLeasesSQL = `SELECT outcome FROM leasehold.release_leases($1, $2, $3) ORDER BY item`

// flushReleases releases a batch of leases. A batch that several callers share gets a short timeout of its own, so that an
// unreachable database does not delay Store.Close for long.
func (s *Store) flushReleases(ctx context.Context, pending []*pendingRelease, shared bool) {
	if shared {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, callTimeout/2)
		defer stop()
	}
	c := columnsOf(mapSlice(pending, func(p *pendingRelease) protocol.Lease { return p.lease }))
	outcomes, err := query(ctx, s, once("release leases", releaseLeasesSQL, c.runs, c.owners, c.epochs), pgx.RowTo[string])
	for i, p := range pending {
		p.err = err
		if err == nil {
			p.err = renewError(outcomes[i])
		}
	}
}
