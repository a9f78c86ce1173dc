package store

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

var errGate = protocol.ErrGateClosed

const (
	callTimeout = dbcall.Timeout
	// bulkTimeout replaces callTimeout for calls that touch all live rows. For example, raising the epochs of 200,000
	// queued runs takes longer than callTimeout. With that timeout, the call would be abandoned and rolled back every
	// time.
	bulkTimeout = 15 * time.Minute
)

// call is one statement and the rules for running it. Build it with retried or once.
type call dbcall.Call

// retried returns a call that is repeated after a lost reply. Use it for a read, for an idempotent write, or for a write
// that carries a unique id by which the database detects the repeat. Such an id is a call id, or the newly generated owner
// of a lease or claim.
func retried(verb, sql string, args ...any) call {
	return call(dbcall.Retried(verb, sql, args...))
}

// once returns a call that is not repeated after a lost reply. The caller then gets ErrOutcomeUnknown, and can read the
// current state to learn whether the write was committed.
func once(verb, sql string, args ...any) call {
	return call{Verb: verb, SQL: sql, Args: args, Timeout: callTimeout}
}

// shrinking makes the batch of a background loop smaller after a timeout. Its SQL must use batch_size.
func (s *Store) shrinking(c call) call { return call(s.batches.Sized(dbcall.Call(c))) }

// within sets the timeout of each attempt.
func (c call) within(timeout time.Duration) call {
	c.Timeout = timeout
	return c
}

// limitedTo makes the server cancel the call after limit. A client's timeout only closes the
// connection, which leaves a long call running.
func (c call) limitedTo(limit time.Duration) call {
	c.ServerLimit, c.Timeout = limit, limit+callTimeout
	return c
}

// byKey turns off JIT and sequential scans for a query that follows keys through recursion or
// lateral joins. The planner overestimates such a query, and would spend seconds on JIT
// compilation or scan a table per key.
func (c call) byKey() call {
	c.Keyed = true
	return c
}

// inOrder is like byKey, but also turns off sorts. Use it for a query that needs only the first entries of one or more
// indexes. The planner might otherwise read many more rows and sort them.
func (c call) inOrder() call {
	c.Ordered = true
	return c.byKey()
}

// query is [dbcall.Query] on the store's pool.
func query[T any](ctx context.Context, s *Store, c call, scan pgx.RowToFunc[T]) ([]T, error) {
	return dbcall.Query(ctx, s.pool, dbcall.Call(c), scan)
}

// queryRow is query for a statement that always returns one row.
func queryRow[T any](ctx context.Context, s *Store, c call, scan pgx.RowToFunc[T]) (row T, err error) {
	rows, err := query(ctx, s, c, scan)
	if err != nil {
		return row, err
	}
	return rows[0], nil
}

// exec is query for a statement without a result.
func (s *Store) exec(ctx context.Context, c call) error {
	_, err := query(ctx, s, c, func(pgx.CollectableRow) (struct{}, error) { return struct{}{}, nil })
	return err
}

// isUnknown reports whether err means that the call may have been committed.
func isUnknown(err error) bool { return errors.Is(err, protocol.ErrOutcomeUnknown) }
