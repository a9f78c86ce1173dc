package migrations

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ErrPooled means that the migrator's connection string points to a pooler in transaction mode. A
// migration needs a dedicated session: a pooler could run its next transaction on another backend,
// and give its lock, role and settings to other clients. The error matches protocol.ErrInvalid.
var ErrPooled = fmt.Errorf("%w: database.roles.migrator", protocol.ErrInvalid)

// refusePooler returns ErrPooled for a pooled connection. Call it before setting any session state.
func refusePooler(ctx context.Context, conn *pgx.Conn) error {
	config := conn.Config()
	lent, err := dbconn.Lent(ctx, conn, func(ctx context.Context) (*pgx.Conn, error) { return dbconn.ConnectConfig(ctx, config) })
	if err != nil || !lent {
		return err
	}
	return fmt.Errorf("%w: the server is a pooler in transaction mode: connect directly to PostgreSQL", ErrPooled)
}

// openSessions opens connections for a migration. If role is not empty, each runs SET ROLE.
func openSessions(dsn, role string) (*sql.DB, error) {
	config, err := parseWithAppName(dsn)
	if err != nil {
		return nil, err
	}
	return openDB(config, stdlib.OptionAfterConnect(func(ctx context.Context, conn *pgx.Conn) error {
		err := prepareSession(ctx, conn, role)
		if err == nil {
			// The search path decides how pg_get_triggerdef prints names.
			_, err = conn.Exec(ctx, shortLockTimeoutSQL+"; SET search_path = ''")
		}
		if err != nil {
			_ = conn.Close(ctx) // the driver would leave it open
		}
		return err
	})), nil
}

// openReading opens connections that keep no session state, so that reads work through any pooler.
func openReading(dsn string) (*sql.DB, error) {
	config, err := parseWithAppName(dsn)
	if err != nil {
		return nil, err
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	return openDB(config), nil
}

func openDB(config *pgx.ConnConfig, options ...stdlib.OptionOpenDB) *sql.DB {
	monitor := dbconn.MonitorFor(config)
	options = append(options, stdlib.OptionBeforeConnect(func(_ context.Context, c *pgx.ConnConfig) error {
		monitor.Watch(c)
		return nil
	}))
	return sql.OpenDB(redactingConnector{stdlib.GetConnector(*config, options...)})
}

// redactingConnector keeps the connection string out of the errors of new connections.
type redactingConnector struct{ driver.Connector }

func (c redactingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	return conn, dbconn.Redact(err)
}

// parseWithAppName parses dsn and sets a default application_name.
func parseWithAppName(dsn string) (*pgx.ConnConfig, error) {
	config, err := dbconn.Parse(dsn)
	if err != nil {
		return nil, err
	}
	dbconn.UseISODates(config)
	if config.RuntimeParams["application_name"] == "" {
		host, err := os.Hostname()
		if err != nil {
			host = "unknown host"
		}
		// A migrator that waits for this session's lock reports this name.
		config.RuntimeParams["application_name"] = fmt.Sprintf("leasehold migrate %.30s %d", host, os.Getpid())
	}
	return config, nil
}

const prepareSessionSQL = `-- name: PrepareSession
SELECT set_config('lock_timeout', '10s', false),
       set_config('statement_timeout', '0', false),
       set_config('idle_session_timeout', '0', false),
       set_config('idle_in_transaction_session_timeout', '60s', false),
       set_config('default_transaction_isolation', 'read committed', false),
       set_config('TimeZone', 'UTC', false)`

// prepareSession sets the timeouts that make an unattended migration safe:
//
//   - lock_timeout, because other queries queue behind a DDL statement that waits for a long
//     transaction. [Up] shortens it further and retries.
//   - idle_in_transaction_session_timeout, because a frozen migrator blocks other queries in the same way.
//   - no idle_session_timeout, because the session with the lock is idle while another one works.
func prepareSession(ctx context.Context, conn *pgx.Conn, role string) error {
	if err := refusePooler(ctx, conn); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, prepareSessionSQL); err != nil {
		return fmt.Errorf("prepare session: %w", err)
	}
	// Without this setting, a backend notices a killed client only after its statement, and may
	// hold the lock for hours. Ignore the error from platforms that do not support it.
	_, _ = conn.Exec(ctx, "SET client_connection_check_interval = '1s'")
	if role == "" {
		return nil
	}
	if _, err := conn.Exec(ctx, "SET ROLE "+pgx.Identifier{role}.Sanitize()); err != nil {
		return fmt.Errorf("become %s: %w", role, err)
	}
	return nil
}

// onSession calls do with the pgx connection underneath conn. Only pgx can run a multi-statement
// file and report the position of an error.
func onSession(ctx context.Context, conn *sql.Conn, do func(context.Context, *pgx.Conn) error) error {
	return conn.Raw(func(raw any) error {
		std, ok := raw.(*stdlib.Conn)
		if !ok {
			return fmt.Errorf("driver is %T, not pgx", raw)
		}
		return do(ctx, std.Conn())
	})
}

// collect runs a query and returns its rows. verb prefixes an error.
func collect[T any](ctx context.Context, conn *pgx.Conn, verb string, scan pgx.RowToFunc[T], query string, args ...any) ([]T, error) {
	rows, _ := conn.Query(ctx, query, args...) // CollectRows returns the error
	list, err := pgx.CollectRows(rows, scan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", verb, err)
	}
	return list, nil
}

// refuseListed runs a query that describes obstacles. If there are any, it returns refusal with a line for each.
func refuseListed(ctx context.Context, conn *pgx.Conn, refusal error, query string, args ...any) error {
	obstacles, err := collect(ctx, conn, "check the database", pgx.RowTo[string], query, args...)
	if err != nil || len(obstacles) == 0 {
		return err
	}
	return fmt.Errorf("%w:\n  %s", refusal, strings.Join(obstacles, "\n  "))
}

// runScript executes a file in conn's transaction, or in an implicit one if none is open.
func runScript(ctx context.Context, conn *pgx.Conn, s script) error {
	_, err := runStatements(ctx, conn, s)
	return err
}

// runStatements is like runScript, and also returns the results of the statements that ran before any error.
func runStatements(ctx context.Context, conn *pgx.Conn, s script) ([]*pgconn.Result, error) {
	done, err := conn.PgConn().Exec(ctx, s.text).ReadAll()
	if err == nil {
		return done, nil
	}
	var refused *pgconn.PgError
	if errors.As(err, &refused) && refused.Position > 0 {
		runes := []rune(s.text)
		before := string(runes[:min(int(refused.Position)-1, len(runes))])
		return done, fmt.Errorf("run %s line %d: %w", s.name, 1+strings.Count(before, "\n"), err)
	}
	return done, fmt.Errorf("run %s: %w", s.name, err)
}
