package sqltool

import (
	"context"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// begin returns options that set the timeouts in each transaction. A pooler in transaction mode
// switches sessions and drops startup parameters.
func (cfg *Config) begin() pgx.TxOptions {
	limit := strconv.FormatInt(cfg.Timeout.Milliseconds(), 10)
	return pgx.TxOptions{BeginQuery: "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE" +
		"; SET LOCAL statement_timeout = " + limit +
		"; SET LOCAL idle_in_transaction_session_timeout = " + limit}
}

// transaction is a transaction and the pooled connection that it holds.
type transaction struct {
	pgx.Tx

	conn *pgxpool.Conn
}

// open begins a transaction. An error proves that nothing was executed.
func (a *adapter) open(ctx context.Context) (*transaction, error) {
	conn, err := dbconn.Acquire(ctx, a.pool)
	if err != nil {
		return nil, err
	}
	tx, err := conn.BeginTx(ctx, a.begin())
	if err != nil {
		conn.Release()
		return nil, err
	}
	return &transaction{tx, conn}, nil
}

var errNotReplicated = verdict.OwnError("the wait for the synchronous standby was interrupted: the commit may not be replicated")

// commit commits the transaction. After an error, its outcome is unknown.
func (t *transaction) commit(ctx context.Context) error {
	if err := t.Commit(ctx); err != nil {
		return err
	}
	if t.conn.Conn().PgConn().CustomData()[taint] == nil {
		return nil
	}
	// This connection's commits can no longer be trusted to be durable.
	_ = t.conn.Conn().Close(ctx)
	return errNotReplicated
}

const rollbackTimeout = time.Second

// end rolls back and releases the connection. It has its own timeout, so that the connection can be
// reused after the call's deadline. The connection is dropped if the server does not respond.
func (t *transaction) end(ctx context.Context) {
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	_ = t.Rollback(ending)
	t.conn.Release()
}

const taint = "leasehold.tainted"

// taintOnCancelledSync marks a connection whose wait for the synchronous standby was cancelled. The
// server still reports success in that case.
func taintOnCancelledSync(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.Routine == "SyncRepWaitForLSN" {
		c.CustomData()[taint] = true
	}
}

const errStandby = dbconn.Reason("the server is a standby: replication lag could hide an effect")

// requirePrimary refuses to connect to a standby, so that the connection string's next host is
// tried. If a pooler later switches to a standby, BEGIN READ WRITE fails.
func requirePrimary(ctx context.Context, c *pgconn.PgConn) error {
	results, err := c.Exec(ctx, `SELECT pg_is_in_recovery()`).ReadAll()
	if err != nil {
		return err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || string(results[0].Rows[0][0]) != "f" {
		return errStandby
	}
	return nil
}
