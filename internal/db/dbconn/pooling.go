package dbconn

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// rounds is the number of times that two connections are compared. A pooler that reuses the most
// recently freed backend is detected in the first round. One that rotates through its backends, or
// has other clients, takes a few more.
const rounds = 8

// Lent reports whether conn shares backends with other connections between transactions. That happens behind a pooler in
// transaction or statement mode, such as PgBouncer. Such a pooler loses session state or passes it to other clients, which affects
// prepared statements, LISTEN, session advisory locks and SET.
//
// For a direct connection, Lent makes one short query. Otherwise it opens a second connection with dial, and closes it afterwards.
// The test works with any pooler: it looks for a backend that serves two open connections, or a connection that changes backends.
//
// A false result does not rule out a pooler, such as one in session mode.
func Lent(ctx context.Context, conn *pgx.Conn, dial func(context.Context) (*pgx.Conn, error)) (bool, error) {
	first, err := server(ctx, conn)
	if err != nil || first == conn.PgConn().PID() {
		return false, err // PostgreSQL sends its real pid at login; a pooler has to invent one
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
		// Alternate between one and two queries, so that a round-robin pooler cannot keep the
		// connections apart.
		for range 1 + round%2 {
			theirs, err := server(ctx, other)
			if err != nil || theirs == mine {
				return err == nil, err
			}
		}
	}
	return false, nil
}

const serverSQL = `SELECT pg_backend_pid()`

// server returns the pid of the backend that serves one transaction of conn. It avoids prepared
// statements, which may not work through a pooler.
func server(ctx context.Context, conn *pgx.Conn) (pid uint32, err error) {
	if err := conn.QueryRow(ctx, serverSQL, pgx.QueryExecModeExec).Scan(&pid); err != nil {
		return 0, fmt.Errorf("read backend pid: %w", err)
	}
	return pid, nil
}
