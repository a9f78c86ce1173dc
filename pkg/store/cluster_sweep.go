package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// -- name: EndStuckBackends
const endStuckBackendsSQL = `SELECT leasehold.end_stuck_backends($1)`

// TerminateStuck terminates the sessions of Leasehold's roles that have waited for their client
// inside a transaction for longer than after. It returns their number.
func (s *Store) TerminateStuck(ctx context.Context, after time.Duration) (int, error) {
	return queryRow(ctx, s, retried("end stuck backends", endStuckBackendsSQL, after.Milliseconds()), pgx.RowTo[int])
}

// -- name: LookForWork
const lookForWorkSQL = `SELECT claims, leases, doubts, coalesce(silent_ms, -1), at, leasehold.next_schedule_due()
  FROM leasehold.look_for_work($1)`

// LookForWork checks in one round trip which sweeps have work for a reconciler with these tools.
// The result is advisory: each sweep checks again.
func (s *Store) LookForWork(ctx context.Context, tools []string) (WorkDue, error) {
	type row struct {
		Claims, Leases, Doubts bool
		SilentMS               int64
		At                     time.Time
		Schedule               *time.Time
	}
	rows, err := query(ctx, s, retried("poll for work", lookForWorkSQL, append([]string{}, tools...)), pgx.RowToStructByPos[row])
	if err != nil {
		return WorkDue{}, err
	}
	r := rows[0]
	return WorkDue{Claims: r.Claims, Leases: r.Leases, Doubts: r.Doubts, Silent: millis(r.SilentMS), At: r.At, Schedule: deref(r.Schedule)}, nil
}
