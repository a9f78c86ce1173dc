package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"
)

const endStuckBackendsSQL = `SELECT leasehold.end_stuck_backends($1)`

// TerminateStuck terminates the sessions of Leasehold's roles that are waiting for their client in a transaction older
// than the duration after. A transaction that only reads must also be a minute old. It returns the number of sessions terminated.
func (s *Store) TerminateStuck(ctx context.Context, after time.Duration) (int, error) {
	return queryRow(ctx, s, retried("end stuck backends", endStuckBackendsSQL, after.Milliseconds()), pgx.RowTo[int])
}

const lookForWorkSQL = `SELECT claims, leases, next_round, coalesce(silent_ms, -1), at, leasehold.next_schedule_due(), leasehold.recovery_has_work()
  FROM leasehold.look_for_work($1)`

// LookForWork checks in one round trip which sweeps have work for a reconciler with these tools.
// The result is advisory: each sweep checks again.
func (s *Store) LookForWork(ctx context.Context, tools []string) (WorkDue, error) {
	return queryRow(ctx, s, retried("poll for work", lookForWorkSQL, orEmpty(tools)), func(row pgx.CollectableRow) (w WorkDue, err error) {
		err = row.Scan(&w.Claims, &w.Leases, (*zeronull.Timestamptz)(&w.Round), (*milliseconds)(&w.Silent), &w.At,
			(*zeronull.Timestamptz)(&w.Schedule), &w.Recovery)
		w.Doubts = !w.Round.IsZero() && !w.Round.After(w.At)
		return w, err
	})
}
