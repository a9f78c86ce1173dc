package dbconn_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

const secret = "hunter2"

func TestParseErrorNamesOnlyTheCause(t *testing.T) {
	t.Parallel()
	for dsn, want := range map[string]string{
		"password=pa hunter2":                           "quote a value that has spaces",
		"postgres://app:a@hunter2%zz@127.0.0.1/app":     "percent-encode",
		"postgres://app:hunter2/b":                      "invalid port",
		"host=127.0.0.1 sslmode=hunter2":                "sslmode is invalid",
		"host=127.0.0.1 sslrootcert=/nowhere/hunter2":   "sslrootcert cannot be read",
		"host=127.0.0.1 pool_max_conns=hunter2":         "pool_ parameter",
		"host=127.0.0.1 min_protocol_version=a-hunter2": "withheld",
	} {
		if _, err := dbconn.ParsePool(dsn); err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", dsn, err, want)
		}
	}
}

func TestConnectErrorNamesOnlyTheCause(t *testing.T) {
	t.Parallel()
	dsn := pgtest.New(t).DSN("operator")
	for want, change := range map[string]func(*pgx.ConnConfig){
		"password authentication failed (SQLSTATE 28P01)": func(c *pgx.ConnConfig) { c.User = secret },
		"the database does not exist (SQLSTATE 3D000)":    func(c *pgx.ConnConfig) { c.Database = secret },
		"a parameter is unknown (SQLSTATE 42704)":         func(c *pgx.ConnConfig) { c.RuntimeParams[secret] = "1" },
		"no such file or directory":                       func(c *pgx.ConnConfig) { c.Host = "/nowhere/" + secret },
		"the host name cannot be resolved": func(c *pgx.ConnConfig) {
			c.LookupFunc = func(context.Context, string) ([]string, error) { return nil, &net.DNSError{Name: secret} }
		},
		"it is a standby": func(c *pgx.ConnConfig) {
			c.ValidateConnect = func(context.Context, *pgconn.PgConn) error { return dbconn.Reason("it is a standby") }
		},
	} {
		config, err := dbconn.Parse(dsn)
		if err != nil {
			t.Fatal(err)
		}
		change(config)
		_, err = dbconn.ConnectConfig(t.Context(), config)
		if err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if pg, ok := errors.AsType[*pgconn.PgError](err); ok != strings.Contains(want, "SQLSTATE") || ok && strings.Contains(pg.Error(), secret) {
			t.Errorf("%s: the server's error is %v", want, pg)
		}
	}
}

func TestConnectErrorMatchesItsCause(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := dbconn.Connect(ctx, pgtest.New(t).DSN("operator"))
	if _, ok := errors.AsType[*pgconn.ConnectError](err); !ok || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestConnectTimeoutHasADefaultThatTheDSNOverrides(t *testing.T) {
	t.Parallel()
	for dsn, want := range map[string]time.Duration{
		"host=127.0.0.1 sslmode=prefer":                         5 * time.Second,
		"host=127.0.0.1,127.0.0.1 port=1,2":                     2 * time.Second,
		"postgres://127.0.0.1:1,127.0.0.1:2?connect_timeout=30": 30 * time.Second,
		"host=127.0.0.1 connect_timeout=0":                      0,
	} {
		single, err1 := dbconn.Parse(dsn)
		pool, err2 := dbconn.ParsePool(dsn)
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		if single.ConnectTimeout != want || pool.ConnConfig.ConnectTimeout != want {
			t.Errorf("%s: timeouts %s and %s, want %s", dsn, single.ConnectTimeout, pool.ConnConfig.ConnectTimeout, want)
		}
	}
}

func TestMonitorKeepsASlowStatementOnTheCurrentPrimary(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	config, err := dbconn.Parse(db.DSN("worker"))
	if err != nil {
		t.Fatal(err)
	}
	holder, probed := db.Conn(t, "superuser"), make(chan struct{}, 100)
	if _, err := holder.Exec(t.Context(), `SELECT pg_advisory_lock(1)`); err != nil {
		t.Fatal(err)
	}
	settings := config.Copy()
	settings.AfterConnect = func(context.Context, *pgconn.PgConn) error { probed <- struct{}{}; return nil }
	dbconn.MonitorFor(settings).Watch(config)
	conn, err := dbconn.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	locked := make(chan error, 1)
	go func() {
		_, err := conn.Exec(t.Context(), `SELECT pg_advisory_lock(1)`)
		locked <- err
	}()
	select {
	case <-probed:
	case <-time.After(time.Minute):
		t.Error("the monitor made no probe")
	}
	_ = holder.Close(t.Context())
	if err := <-locked; err != nil {
		t.Errorf("the slow statement failed: %v", err)
	}
}
