// Package dbconn parses connection strings and opens connections, and returns errors that contain no
// text of the connection string.
//
// A password with an unescaped delimiter spills into the host, the user, the database or a
// parameter, and drivers and servers quote all of those. Masking cannot find such a part. So the
// text of an error is discarded, and its cause is described in fixed words. The linter forbids the
// driver's own functions elsewhere.
//
// Errors of an established connection are not changed. They can name the server's IP address.
//
// The package also limits the wait for a silent server: with a default connect timeout, and with a
// [Monitor] for open connections.
package dbconn

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Default connect timeouts, for each address. They let a process reach a new primary within 10 s. The timeout is longer
// with a single host, because there is no other host to try.
const (
	singleHostTimeout = 5 * time.Second
	multiHostTimeout  = 2 * time.Second
)

// Parse is [pgx.ParseConfig] with a default connect timeout. It can also return [ErrNoSSLMode].
func Parse(dsn string) (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(Trim(dsn))
	if err != nil {
		return nil, withhold(invalidDSN, err)
	}
	if err := complete(config); err != nil {
		return nil, err
	}
	return config, nil
}

// ParsePool is [Parse] for a pool.
func ParsePool(dsn string) (*pgxpool.Config, error) {
	config, err := pgxpool.ParseConfig(Trim(dsn))
	if err != nil {
		return nil, withhold(invalidDSN, err)
	}
	if err := complete(config.ConnConfig); err != nil {
		return nil, err
	}
	return config, nil
}

func complete(c *pgx.ConnConfig) error {
	setDefaultTimeout(c)
	return requireSSLMode(&c.Config, c.ConnString())
}

func setDefaultTimeout(c *pgx.ConnConfig) {
	// pgx does not distinguish a missing connect_timeout from 0, which means no limit.
	if c.ConnectTimeout != 0 || strings.Contains(c.ConnString(), "connect_timeout") || os.Getenv("PGCONNECT_TIMEOUT") != "" {
		return
	}
	c.ConnectTimeout = singleHostTimeout
	if slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.Host != c.Host || f.Port != c.Port }) {
		c.ConnectTimeout = multiHostTimeout
	}
}

// UseISODates sets DateStyle to ISO, whatever the default of the server, the database or the login. In its text modes, pgx can
// parse only ISO dates. The setting also works through a pooler, which tracks DateStyle for each client.
func UseISODates(c *pgx.ConnConfig) {
	maps.DeleteFunc(c.RuntimeParams, func(name, _ string) bool { return strings.EqualFold(name, "DateStyle") })
	c.RuntimeParams["DateStyle"] = "ISO"
}

// Trim removes the blank lines and spaces around a connection string, which would become part of its last value.
func Trim(dsn string) string {
	trimmed := strings.TrimSpace(dsn)
	if strings.HasSuffix(trimmed, `\`) { // it escapes a space that belongs to the value
		return strings.TrimRight(dsn, "\r\n")
	}
	return trimmed
}

// Connect is [pgx.Connect] with a [Monitor].
func Connect(ctx context.Context, dsn string) (*pgx.Conn, error) {
	config, err := Parse(dsn)
	if err != nil {
		return nil, err
	}
	MonitorFor(config).Watch(config)
	return ConnectConfig(ctx, config)
}

// ConnectConfig is [pgx.ConnectConfig].
func ConnectConfig(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	conn, err := pgx.ConnectConfig(ctx, config)
	return conn, withhold(notConnected, err)
}

// Acquire is [pgxpool.Pool.Acquire].
func Acquire(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	if err := Refusal(ctx); err != nil {
		return nil, err
	}
	conn, err := pool.Acquire(ctx)
	return conn, Redact(err)
}

// With calls f with a connection of the pool.
func With(ctx context.Context, pool *pgxpool.Pool, f func(*pgxpool.Conn) error) error {
	if err := Refusal(ctx); err != nil {
		return err
	}
	return Redact(pool.AcquireFunc(ctx, f))
}

// Exec is [pgxpool.Pool.Exec] without the command tag.
func Exec(ctx context.Context, pool *pgxpool.Pool, sql string, args ...any) error {
	_, err := pool.Exec(ctx, sql, args...)
	return Redact(err)
}

// ResemblesDSN reports whether a setting that should hold a name may hold a connection string by mistake.
func ResemblesDSN(text string) bool {
	return strings.Contains(text, "://") || strings.Contains(text, "=")
}
