package migrations

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// Logins lists the group roles that a login can be a member of, without their leasehold_ prefix.
func Logins() []string {
	return []string{"worker", "dispatcher", "reconciler", "operator", "callback", "auditor", "submitter"}
}

const loginNeededSQL = `SELECT NOT EXISTS (SELECT FROM pg_roles WHERE rolname = $1) AND to_regrole($2) IS NOT NULL`

const quoteLoginSQL = `SELECT format('%I LOGIN PASSWORD %L IN ROLE %I', $1::text, $2::text, $3::text)`

// CreateLogins creates the login prefix+name for each group in [Logins], unless it exists. All of
// them share one password, so use it only for local clusters; elsewhere the database administrator
// creates logins. dsn must connect to a migrated database as a superuser.
func CreateLogins(ctx context.Context, dsn, prefix, password string) error {
	conn, err := dbconn.Connect(ctx, dsn)
	if err != nil {
		return fmt.Errorf("create logins: %w", err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	for _, name := range Logins() {
		if err := createLogin(ctx, conn, prefix+name, "leasehold_"+name, password); err != nil {
			return fmt.Errorf("create login %s: %w", prefix+name, err)
		}
	}
	return nil
}

func createLogin(ctx context.Context, conn *pgx.Conn, login, group, password string) error {
	var needed bool // a database of an older release lacks the newer groups
	if err := conn.QueryRow(ctx, loginNeededSQL, login, group).Scan(&needed); err != nil || !needed {
		return err
	}
	// CREATE ROLE takes no parameters; the server quotes its own literals.
	var rest string
	if err := conn.QueryRow(ctx, quoteLoginSQL, login, password, group).Scan(&rest); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, "CREATE ROLE "+rest)
	// Roles are shared by the cluster, so the start-up of another database may have just created
	// it.
	var pg *pgconn.PgError
	if errors.As(err, &pg) && (pg.Code == "42710" || pg.Code == "23505") {
		return nil
	}
	return err
}

// CreateDatabase creates a database unless it exists. dsn must connect to another database as a
// superuser.
func CreateDatabase(ctx context.Context, dsn, name string) error {
	conn, err := dbconn.Connect(ctx, dsn)
	if err != nil {
		return fmt.Errorf("create database %s: %w", name, err)
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	_, err = conn.Exec(ctx, "CREATE DATABASE "+pgx.Identifier{name}.Sanitize())
	var pg *pgconn.PgError
	if errors.As(err, &pg) && pg.Code == "42P04" {
		return nil
	}
	if err != nil {
		return fmt.Errorf("create database %s: %w", name, err)
	}
	return nil
}
