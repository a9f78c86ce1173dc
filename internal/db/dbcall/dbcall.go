// Package dbcall runs one statement, and decides what its error proves and whether to retry it.
//
// It cannot tell whether a statement is safe to repeat. The caller declares that.
package dbcall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/sethvargo/go-retry"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Class classifies what an error proves about its call.
type Class int

const (
	// Refused means that the database refused the call and wrote nothing.
	Refused Class = iota
	// Retryable means that nothing was written and a retry may succeed: a serialization
	// failure, a deadlock, or a call that was never sent.
	Retryable
	// Unknown means that the call may have been committed.
	Unknown
)

// Classify decides what err proves about its call. It never reports an unknown outcome as "not
// committed".
func Classify(err error) Class {
	if pgconn.SafeToRetry(err) {
		return Retryable
	}
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return Unknown
	}
	severity := pg.SeverityUnlocalized
	if severity == "" {
		severity = pg.Severity // a server before 9.6
	}
	// FATAL and PANIC end the session; they can arrive after the commit and
	// before its acknowledgement.
	if severity != "ERROR" {
		return Unknown
	}
	// 25006 means that the server is no longer the primary. The connection has been closed, and the
	// next one may reach the new primary.
	if pg.Code == "40001" || pg.Code == "40P01" || pg.Code == "25006" {
		return Retryable
	}
	return Refused
}

// ProtocolError maps the database's refusals to the errors of package protocol.
func ProtocolError(err error) error {
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return err
	}
	switch pg.Code {
	case "LH001", "25006":
		return fmt.Errorf("%w: %s", protocol.ErrGateClosed, strings.TrimPrefix(pg.Message, "the database gate is closed: "))
	case "LH002", "LH003", "22P02", "22P05", "23514":
		return fmt.Errorf("%w: %s", protocol.ErrInvalid, pg.Message)
	case "55P03":
		return fmt.Errorf("%w: %s", protocol.ErrBusy, pg.Message)
	}
	return err
}

const (
	// Timeout limits one attempt of a call. It is long enough for a database under stress, and
	// short enough to notice a silent connection within a lease.
	Timeout = 10 * time.Second
	// maxAttempts limits the attempts of one call.
	maxAttempts = 4
)

// Call is one statement and the rules for running it.
type Call struct {
	Verb string // prefixes errors
	SQL  string
	Args []any
	// RetryArgs, if not nil, replaces Args after the first attempt.
	RetryArgs []any
	// Idempotent allows a retry after a lost reply.
	Idempotent  bool
	Timeout     time.Duration // of each attempt
	Keyed       bool          // turns off JIT and sequential scans
	Ordered     bool          // turns off sorts
	ServerLimit time.Duration // makes the server cancel the call
	Batches     *Batches      // if not nil, shrinks the call after a timeout
	// Unconfirmed, if not nil, is shared by successive calls for the same write. Query sets it when
	// a reply is lost. From then on, a refusal does not prove that nothing was written.
	Unconfirmed *bool
}

// Retried returns a call that is safe to repeat after a lost reply.
func Retried(verb, sql string, args ...any) Call {
	return Call{Verb: verb, SQL: sql, Args: args, Idempotent: true, Timeout: Timeout}
}

// Query runs c and collects its rows. It retries [Retryable] errors, and also lost replies if c is idempotent. The
// error wraps ErrOutcomeUnknown if c may have been committed.
func Query[T any](ctx context.Context, pool *pgxpool.Pool, c Call, scan pgx.RowToFunc[T]) ([]T, error) {
	if err := dbconn.Refusal(ctx); err != nil {
		return nil, err
	}
	var (
		rows []T
		last error // go-retry's own error also has the cause of an ended ctx
	)
	unconfirmed := cmp.Or(c.Unconfirmed, new(bool))
	backoff := retry.WithMaxRetries(maxAttempts-1, retry.WithJitterPercent(50, retry.NewExponential(20*time.Millisecond)))
	err := retry.Do(ctx, backoff, func(ctx context.Context) error {
		rows, last = Attempt(ctx, pool, c, scan)
		if last == nil && *unconfirmed {
			last = Barrier(ctx, pool)
		}
		if last == nil {
			return nil
		}
		if c.RetryArgs != nil {
			c.Args = c.RetryArgs
		}
		switch Classify(last) {
		case Retryable:
			return retry.RetryableError(last)
		case Unknown:
			*unconfirmed = true
			if c.Idempotent {
				return retry.RetryableError(last)
			}
		case Refused:
		}
		return last
	})
	if err == nil {
		return rows, nil
	}
	if last == nil {
		last = err
	}
	// Decide whether the error proves that nothing was written. After a lost reply it does not: the first attempt may have
	// committed, and a retry can fail on a lock timeout or a closed gate before the SQL function has looked for that commit.
	// ErrInvalid is the exception, because the first attempt had the same invalid arguments.
	if refusal := ProtocolError(last); !*unconfirmed && Classify(last) != Unknown || errors.Is(refusal, protocol.ErrInvalid) {
		return nil, fmt.Errorf("%s: %w", c.Verb, refusal)
	}
	return nil, fmt.Errorf("%s: %w: %w", c.Verb, protocol.ErrOutcomeUnknown, last)
}

const barrierSQL = `SELECT leasehold.commit_barrier()::text`

// Barrier commits a transaction and waits for its acknowledgement, which proves that all earlier commits are equally
// durable. That proof is needed when a retry finds the write of an attempt whose reply was lost. The write may exist
// only on this server: reads do not wait for the standby, and a cancelled replication wait leaves its commit visible.
func Barrier(ctx context.Context, pool *pgxpool.Pool) error {
	if _, err := Attempt(ctx, pool, Call{SQL: barrierSQL, Timeout: Timeout}, pgx.RowTo[string]); err != nil {
		return fmt.Errorf("confirm durability: %w", notConfirmed{err})
	}
	return nil
}

// notConfirmed wraps an error of the barrier so that Classify treats it as unknown. The barrier's
// failure proves nothing about the call before it.
type notConfirmed struct{ error }

// Attempt runs c once, without retries or error mapping.
func Attempt[T any](ctx context.Context, pool *pgxpool.Pool, c Call, scan pgx.RowToFunc[T]) ([]T, error) {
	ctx, stop := context.WithTimeout(ctx, c.Timeout)
	defer stop()
	conn, err := dbconn.Acquire(ctx, pool)
	if err != nil {
		return nil, notSent{err}
	}
	defer conn.Release()
	size, end := c.Batches.begin(ctx, &c)
	list, err := send(ctx, conn, c, size, scan)
	end(err)
	if err != nil {
		return nil, err
	}
	if conn.Conn().PgConn().CustomData()[TaintKey] != nil {
		return nil, ErrNotReplicated
	}
	return list, nil
}

const planKeyedSQL = `SELECT set_config('jit', 'off', true), set_config('enable_seqscan', 'off', true)`

const planOrderedSQL = `SELECT set_config('enable_sort', 'off', true)`

const limitStatementSQL = `SELECT set_config('statement_timeout', $1::bigint::text, true)`

// send sends the settings of c, if it has any, and its query as one batch. That is one implicit
// transaction, so the settings end with it, also behind a pooler.
func send[T any](ctx context.Context, conn *pgxpool.Conn, c Call, size batchSize, scan pgx.RowToFunc[T]) (list []T, err error) {
	var batch pgx.Batch
	if c.Keyed {
		batch.Queue(planKeyedSQL)
	}
	if c.Ordered {
		batch.Queue(planOrderedSQL)
	}
	if size.isReduced() {
		batch.Queue(reduceBatchSQL, size.halvings, size.split())
	}
	if c.ServerLimit > 0 {
		batch.Queue(limitStatementSQL, c.ServerLimit.Milliseconds())
	}
	if batch.Len() == 0 {
		rows, err := conn.Query(ctx, c.SQL, c.Args...)
		if err != nil {
			return nil, err
		}
		return pgx.CollectRows(rows, scan)
	}
	batch.Queue(c.SQL, c.Args...).Query(func(rows pgx.Rows) (err error) {
		list, err = pgx.CollectRows(rows, scan)
		return err
	})
	err = conn.SendBatch(ctx, &batch).Close()
	return list, err
}

// ErrNotReplicated means that the commit is visible on this server but may be lost in a failover.
var ErrNotReplicated = errors.New("commit was not confirmed by the standby")

// notSent wraps a failure to get a connection, which proves that the call was not sent.
type notSent struct{ error }

func (notSent) SafeToRetry() bool { return true }
func (e notSent) Unwrap() error   { return e.error }

// TaintKey marks a connection whose last commit may not be replicated. Such a connection is not used again. The mark is checked
// on acquire and not on release, because pgx runs release hooks in a new goroutine. The connection would then return to the pool
// too late for the same caller's next call, which would have to switch to another one.
const TaintKey = "leasehold.tainted"
