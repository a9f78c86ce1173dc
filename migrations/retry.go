package migrations

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/sethvargo/go-retry"
)

// shortLockTimeoutSQL bounds how long a migration waits for one lock. All other queries on a table queue behind a
// waiting DDL statement. The limit is also far below deadlock_timeout, so that a deadlock aborts the migration's
// statement rather than a worker's.
const shortLockTimeoutSQL = `SET lock_timeout = '100ms'`

// retryOnContention repeats a step that gave way to other sessions, for up to Options.Wait.
func (r run) retryOnContention(ctx context.Context, step func() error) error {
	backoff := retry.WithJitterPercent(30, retry.WithCappedDuration(2*time.Second, retry.NewExponential(200*time.Millisecond)))
	limit := time.Now().Add(r.opts.Wait)
	again := func(err error) error {
		if time.Now().After(limit) {
			return err
		}
		return retry.RetryableError(err)
	}
	var last error
	err := retry.Do(ctx, backoff, func(ctx context.Context) error {
		// An application's transaction that submitted a task may hold its locks for hours. Do not retry the step
		// meanwhile: each attempt would wait for those locks, and the workers' queries would queue behind it.
		if last != nil && r.hasSlowSubmission(ctx) {
			r.opts.Log.WarnContext(ctx, "migration step waits for an application's transaction", "error", last)
			return again(last)
		}
		last = step()
		if !isContention(last) {
			return last
		}
		if holder, found := r.oldestLockHolder(ctx); found {
			last = fmt.Errorf("%w; Leasehold's tables are in use by %s", last, holder)
		}
		r.opts.Log.WarnContext(ctx, "migration step is blocked; retrying", "error", last)
		return again(last)
	})
	if err != nil {
		return errors.Join(ctx.Err(), last)
	}
	return nil
}

// isContention reports whether a statement failed because of a concurrent transaction. That includes collisions in the
// role catalogues: all databases of a server share the roles, but the migration's advisory lock covers only one
// database.
func isContention(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	switch refused.Code {
	case "55P03", "40001", "40P01": // lock timeout, serialisation failure, deadlock
		return true
	case "23505": // unique violation
		return refused.SchemaName == "pg_catalog"
	case "42710": // duplicate object
		return refused.Routine == "CreateRole"
	case "XX000": // "tuple concurrently updated" and "… deleted" have no code of their own
		return strings.Contains(refused.Message, "tuple concurrently")
	}
	return false
}

const oldestLockHolderSQL = `-- name: OldestLockHolder
SELECT format('%s (pid %s)', coalesce(nullif(a.application_name, ''), a.usename, a.backend_type), a.pid)
FROM pg_locks l JOIN pg_class c ON c.oid = l.relation JOIN pg_stat_activity a ON a.pid = l.pid
WHERE l.granted AND a.datname = current_database() AND c.relnamespace = to_regnamespace('leasehold')
ORDER BY a.xact_start LIMIT 1`

// oldestLockHolder names the oldest transaction with a lock on one of Leasehold's tables.
func (r run) oldestLockHolder(ctx context.Context) (holder string, found bool) {
	err := r.conn.QueryRowContext(ctx, oldestLockHolderSQL).Scan(&holder)
	return holder, err == nil
}

const slowSubmissionSQL = `-- name: SlowSubmission
SELECT EXISTS (SELECT FROM leasehold.open_submissions() WHERE age > interval '100 ms')`

// hasSlowSubmission reports whether a transaction that submitted a task has been open for longer than the migration's
// lock timeout. It returns false if its query fails. That happens on a database without the function
// open_submissions, which has no such transactions.
func (r run) hasSlowSubmission(ctx context.Context) (slow bool) {
	err := r.conn.QueryRowContext(ctx, slowSubmissionSQL).Scan(&slow)
	return err == nil && slow
}
