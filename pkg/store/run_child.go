package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
)

const relayChildUpdatesSQL = `SELECT last, skipped, parents::text[], queued, more FROM leasehold.relay_child_updates($1)`

// relayPasses limits how often RelayChildUpdates retries skipped updates.
const relayPasses = 6

// RelayChildUpdates tells parents that their children have ended, and passes cancellation down to children. An update
// whose run stays locked is left to a later call. For each parent that gets a new event, it sends a notification on
// ChannelResults with the HintName of the parent's run id.
func (s *Store) RelayChildUpdates(ctx context.Context) error {
	for pass := 1; ; pass++ {
		skipped, err := s.relayOnce(ctx)
		if err != nil || skipped == 0 || pass == relayPasses {
			return err
		}
		if !loops.Sleep(ctx, backoff.Delay(5*time.Millisecond, 100*time.Millisecond, pass)) {
			return context.Cause(ctx)
		}
	}
}

// relayOnce reads the outbox to its end. That includes the updates for grandchildren, which
// cancelling a child appends.
func (s *Store) relayOnce(ctx context.Context) (skipped int, err error) {
	type row struct {
		Last         *int64
		Skipped      int
		Parents      []string // run ids
		Queued, More bool
	}
	for after := int64(0); ; {
		r, err := queryRow(ctx, s, s.shrinking(retried("relay child updates", relayChildUpdatesSQL, after)), pgx.RowToStructByPos[row])
		if r.Queued {
			s.notifier.send(ChannelRuns)
		}
		if len(r.Parents) > 0 {
			s.notifier.sendEvents(r.Parents...)
		}
		skipped += r.Skipped
		if err != nil || !r.More {
			return skipped, err
		}
		after = *r.Last
	}
}
