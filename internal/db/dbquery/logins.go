package dbquery

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// LoginFacts is what the catalogue says about access to the connected database. Any login can read it.
type LoginFacts struct {
	// User is the connected login as the server knows it. A pooler may know it by a longer name.
	User string
	// MaxConnections is how many connections ordinary logins may have to this database.
	MaxConnections int
	// MayCreate says that the connected login may create others.
	MayCreate bool
	// PublicMayConnect says that every login of the server may connect to this database.
	PublicMayConnect bool
	// Logins have the requested prefix, and Connected are those of them with a session.
	Logins, Connected []string
}

const loginFactsSQL = `-- name: LoginFacts
SELECT session_user::text,
  least(current_setting('max_connections')::integer - current_setting('superuser_reserved_connections')::integer
          - coalesce(current_setting('reserved_connections', true)::integer, 0),
        (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())),
  me.rolsuper OR me.rolcreaterole, has_database_privilege('public', current_database(), 'CONNECT'),
  ARRAY(SELECT rolname::text FROM pg_roles WHERE starts_with(rolname, $1::text) ORDER BY 1),
  ARRAY(SELECT DISTINCT usename::text FROM pg_stat_activity WHERE starts_with(usename, $1::text) ORDER BY 1)
FROM pg_roles me WHERE me.rolname = current_user`

// ReadLoginFacts lists the logins whose names begin with prefix.
func ReadLoginFacts(ctx context.Context, dsn, prefix string) (f LoginFacts, err error) {
	conn, err := dbconn.Connect(ctx, dsn)
	if err != nil {
		return f, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	err = conn.QueryRow(ctx, loginFactsSQL, pgx.QueryExecModeExec, prefix).Scan(&f.User, &f.MaxConnections, &f.MayCreate, &f.PublicMayConnect, &f.Logins, &f.Connected)
	return f, err
}

// dropLoginsSQL builds a script that drops each login in $1, because those statements take no parameters. The script first takes an
// advisory lock, because PostgreSQL fails one of two concurrent grants on a database. The lock's key is "login" in ASCII. The
// script that creates a login (migrations/login.go) takes the same lock.
const dropLoginsSQL = `-- name: DropLogins
SELECT 'SELECT pg_advisory_xact_lock(465725516142);'
  || coalesce(string_agg(format('REVOKE CONNECT ON DATABASE %1$I FROM %2$I; DROP ROLE %2$I;', current_database(), name), ''), '')
FROM unnest($1::text[]) AS name`

// DropLogins drops all the logins, or none.
func DropLogins(ctx context.Context, ownerDSN string, logins []string) error {
	conn, err := dbconn.Connect(ctx, ownerDSN)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	var statements string
	if err = conn.QueryRow(ctx, dropLoginsSQL, logins).Scan(&statements); err == nil {
		_, err = conn.Exec(ctx, statements)
	}
	if err != nil {
		return fmt.Errorf("drop logins: %w", err)
	}
	return nil
}
