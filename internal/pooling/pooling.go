// Package pooling finds out what stands between a client and PostgreSQL: whether a
// connection has a server process of its own, or is lent one for each transaction
// (PgBouncer and others in transaction or statement mode). It asks no product for
// its name: two connections that one server process has served at the same time are
// proof for any of them.
//
// What a session keeps is lost through such a pooler, or met by strangers: prepared
// statements, LISTEN, advisory locks of the session, SET.
package pooling

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// rounds is how often two connections are compared. A pooler that lends the server
// process which became free last is found out in the first; one that takes turns
// over a handful, or is used by others meanwhile, a few later.
const rounds = 8

// Lent reports whether conn is lent server processes for single transactions. A
// connection that leads to PostgreSQL itself costs one short query. For another, dial
// opens a second one to the same place, which is closed again.
//
// A false beside a pooler means only that nothing was noticed, for example in session
// mode.
func Lent(ctx context.Context, conn *pgx.Conn, dial func(context.Context) (*pgx.Conn, error)) (bool, error) {
	first, err := server(ctx, conn)
	if err != nil || first == conn.PgConn().PID() {
		return false, err // PostgreSQL names the process at login; a pooler has to invent a name
	}
	other, err := dial(ctx)
	if err != nil {
		return false, fmt.Errorf("open a second connection to detect a pooler: %w", err)
	}
	defer func() { _ = other.Close(context.WithoutCancel(ctx)) }()
	for round := range rounds {
		mine, err := server(ctx, conn)
		if err != nil || mine != first {
			return err == nil, err
		}
		// Once, then twice, so that no rhythm of a pooler's keeps the two apart.
		for range 1 + round%2 {
			theirs, err := server(ctx, other)
			if err != nil || theirs == mine {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// -- name: ServerProcess
const serverSQL = `SELECT pg_backend_pid()`

// server names the process that serves one transaction of conn. Nothing is prepared
// for it: that may be what does not work.
func server(ctx context.Context, conn *pgx.Conn) (pid uint32, err error) {
	if err := conn.QueryRow(ctx, serverSQL, pgx.QueryExecModeExec).Scan(&pid); err != nil {
		return 0, fmt.Errorf("read backend pid: %w", err)
	}
	return pid, nil
}
