package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// setIsolationSQL does nothing behind a pooler, where the setting would reach only some of the server's sessions. The
// login's default isolation level applies there. $1 is the process id that the client was given when it connected. A
// pooler gives its own id, which differs from pg_backend_pid().
const setIsolationSQL = `SELECT set_config('default_transaction_isolation', 'read committed', false)
  WHERE pg_backend_pid() = $1::bigint`

// setIsolation makes the session use READ COMMITTED. The server's default may be a stricter level, at which Leasehold's SQL
// functions refuse to write.
func setIsolation(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, setIsolationSQL, pgx.QueryExecModeExec, int64(conn.PgConn().PID())); err != nil {
		return fmt.Errorf("set isolation level: %w", err)
	}
	return nil
}

const checkSessionSQL = `SELECT current_user::text, current_setting('transaction_isolation'), pg_has_role($1::text, 'USAGE')`

// CheckSession checks that the session can serve a role, such as "worker". The login must have the role's privileges,
// and the isolation level must be READ COMMITTED. Otherwise the error wraps ErrInvalid and names the fix.
func (s *Store) CheckSession(ctx context.Context, role string) error {
	var (
		login, isolation string
		member           bool
	)
	group := "leasehold_" + role
	if err := dbconn.With(ctx, s.pool, func(c *pgxpool.Conn) error {
		return c.QueryRow(ctx, checkSessionSQL, group).Scan(&login, &isolation, &member)
	}); err != nil {
		return fmt.Errorf("check database session: %w", err)
	}
	switch {
	case !member:
		return fmt.Errorf("%w: login %s lacks the privileges of %s: use the %s's DSN", protocol.ErrInvalid, login, group, role)
	case isolation != "read committed":
		return fmt.Errorf("%w: the isolation level is %s: run ALTER ROLE %s SET default_transaction_isolation = 'read committed' "+
			"and reconnect the pooler", protocol.ErrInvalid, isolation, pgx.Identifier{login}.Sanitize())
	}
	return nil
}
