package pgtest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/migrations"
)

// Roles lists the group roles that [DB.DSN] accepts, without their leasehold_ prefix.
func Roles() []string { return migrations.Logins() }

const loginPrefix = "test_"

// site is a server that has the login roles and a template.
type site struct {
	admin    *url.URL // superuser's connection string
	template string
}

func (s site) dsn(database, role string) string {
	at := *s.admin
	at.Path = "/" + database
	if role != "" && role != "superuser" {
		password, _ := s.admin.User.Password()
		at.User = url.UserPassword(loginPrefix+role, password)
	}
	return at.String()
}

// prepareLock is an advisory lock in the database "postgres". The first test binary holds it while
// it creates the shared template.
const prepareLock = 0x7067746573740001

// prepareSite creates the template and the logins unless they exist. The template's name is a hash
// of the migrations and the server's start time, so one server can host several schema versions.
// The template gets that name only when it is complete.
func prepareSite(ctx context.Context, dsn string) (site, error) {
	admin, err := url.Parse(dsn)
	if err != nil || admin.User == nil {
		return site{}, fmt.Errorf("connection string of the test server must be a URL with a user: %w", err)
	}
	digest, err := migrations.Digest()
	if err != nil {
		return site{}, fmt.Errorf("read migrations: %w", err)
	}
	s := site{admin: admin}
	conn, err := pgx.Connect(ctx, s.dsn("postgres", ""))
	if err != nil {
		return site{}, fmt.Errorf("connect to the test server: %w", err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	// The gate records the server's start time, so a template from before a restart would be
	// closed.
	var name string
	err = conn.QueryRow(ctx, `SELECT left(encode(sha256(convert_to($1 || pg_postmaster_start_time(), 'UTF8')), 'hex'), 16)`,
		digest).Scan(&name)
	if err != nil {
		return site{}, fmt.Errorf("name the template: %w", err)
	}
	s.template = "leasehold_template_" + name
	if _, err := conn.Exec(ctx, "SELECT pg_advisory_lock($1)", int64(prepareLock)); err != nil {
		return site{}, fmt.Errorf("wait for another test binary's template: %w", err)
	}
	var exists bool
	err = conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_database WHERE datname = $1)", s.template).Scan(&exists)
	if err != nil {
		return site{}, fmt.Errorf("look for the template: %w", err)
	}
	if exists {
		return s, nil
	}
	return s, s.makeTemplate(ctx, conn)
}

func (s site) makeTemplate(ctx context.Context, conn *pgx.Conn) error {
	draft := s.template + "_draft"
	for _, sql := range []string{
		"DROP DATABASE IF EXISTS " + quote(draft) + " WITH (FORCE)", // left by a killed binary
		"CREATE DATABASE " + quote(draft),
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("make template: %w", err)
		}
	}
	if _, err := migrations.Up(ctx, s.dsn(draft, ""), migrations.Options{}); err != nil {
		return fmt.Errorf("migrate template: %w", err)
	}
	password, _ := s.admin.User.Password()
	if err := migrations.CreateLogins(ctx, s.dsn(draft, ""), loginPrefix, password); err != nil {
		return err
	}
	// A connection to the template would block cloning.
	if _, err := conn.Exec(ctx, "ALTER DATABASE "+quote(draft)+" ALLOW_CONNECTIONS false"); err != nil {
		return fmt.Errorf("close template: %w", err)
	}
	return retryInUse(ctx, func() error {
		_, err := conn.Exec(ctx, "ALTER DATABASE "+quote(draft)+" RENAME TO "+quote(s.template))
		return err
	})
}

// retryInUse retries do while the backend of a recently closed connection still uses the database.
func retryInUse(ctx context.Context, do func() error) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := do()
		var refused *pgconn.PgError
		if !errors.As(err, &refused) || refused.Code != "55006" {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-tick.C:
		}
	}
}

func quote(name string) string { return pgx.Identifier{name}.Sanitize() }
