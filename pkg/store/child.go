package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/backoff"
)

// -- name: RelayChildUpdates
const relayChildUpdatesSQL = `SELECT last, skipped FROM leasehold.relay_child_updates($1)`

// relayPasses bounds how often RelayChildUpdates returns to updates whose run was locked.
const relayPasses = 6

// RelayChildUpdates tells parents that their children have ended, and passes cancellation down to
// children. An update whose run stays locked is left to a later call.
func (s *Store) RelayChildUpdates(ctx context.Context) error {
	for pass := 1; ; pass++ {
		skipped, err := s.relayOnce(ctx)
		if err != nil || skipped == 0 || pass == relayPasses {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(backoff.Delay(5*time.Millisecond, 100*time.Millisecond, pass)):
		}
	}
}

// relayOnce reads the outbox to its end. That includes the updates for grandchildren, which
// cancelling a child appends.
func (s *Store) relayOnce(ctx context.Context) (skipped int, err error) {
	type row struct {
		Last    *int64
		Skipped int
	}
	for after := int64(0); ; {
		rows, err := query(ctx, s.pool, true, "relay child updates", func(int) (string, []any) {
			return relayChildUpdatesSQL, []any{after}
		}, pgx.RowToStructByPos[row])
		if err != nil || rows[0].Last == nil {
			return skipped, err
		}
		s.hints.send(ChannelRuns)
		after, skipped = *rows[0].Last, skipped+rows[0].Skipped
	}
}
