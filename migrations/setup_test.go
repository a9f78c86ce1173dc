package migrations_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
)

// envMigrator makes the test binary act as a migrator. Its value is a directory of migrations, and
// the first argument is a connection string.
const envMigrator = "MIGRATIONS_TEST_DIR"

// cluster is this package's private server. The tests create and conflict on roles, which are
// shared by the whole server.
var cluster *localpg.Cluster

func TestMain(m *testing.M) {
	if dir := os.Getenv(envMigrator); dir != "" {
		os.Exit(beMigrator(dir, os.Args[1]))
	}
	if dsn := os.Getenv(envOldWorker); dsn != "" {
		os.Exit(beOldWorker(dsn))
	}
	var err error
	if cluster, err = pgtest.StartServer(context.Background(), nil); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	err = cluster.Stop(context.Background())
	if code == 0 {
		err = errors.Join(err, goleak.Find())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = max(code, 1)
	}
	os.Exit(code)
}

func beMigrator(dir, dsn string) int {
	report, err := migrations.UpFiles(context.Background(), os.DirFS(dir), dsn, migrations.Options{Wait: 30 * time.Second})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	fmt.Println(len(report.Applied))
	return 0
}

var databases atomic.Int64

// database creates an empty database and returns a superuser's connection string.
func database(t *testing.T) string {
	t.Helper()
	name := fmt.Sprintf("empty_%d", databases.Add(1))
	admin := connect(t, cluster.DSN("postgres", localpg.Superuser))
	mustExec(t, admin, "CREATE DATABASE "+name)
	mustExec(t, admin, "REVOKE CONNECT ON DATABASE "+name+" FROM PUBLIC") // the server has many installations
	return cluster.DSN(name, localpg.Superuser)
}

func connect(t *testing.T, dsn string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func query[T any](t *testing.T, conn *pgx.Conn, sql string, args ...any) T {
	t.Helper()
	var value T
	if err := conn.QueryRow(t.Context(), sql, args...).Scan(&value); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return value
}

func mustExec(t *testing.T, conn *pgx.Conn, sql string, args ...any) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), sql, args...); err != nil {
		t.Fatalf("%v: %.1000s", err, sql)
	}
}

const usualRoles = `
DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'leasehold_owner') THEN
    CREATE ROLE leasehold_owner NOLOGIN;
  END IF;
END $$;
CREATE SCHEMA IF NOT EXISTS leasehold AUTHORIZATION leasehold_owner;
`

// files returns a minimal set of migrations, with more added to it.
func files(more map[string]string) fstest.MapFS {
	all := fstest.MapFS{
		"roles.sql":                  text(usualRoles),
		"schema/0001_create_log.sql": text("-- +goose Up\nCREATE TABLE leasehold.log (what text NOT NULL);"),
		"functions/a_answer.sql":     text(`CREATE OR REPLACE FUNCTION leasehold.answer() RETURNS int LANGUAGE sql AS 'SELECT 42';`),
	}
	for name, sql := range more {
		all[name] = text(sql)
	}
	return all
}

func text(sql string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(sql), Mode: 0o644} }

func up(t *testing.T, fsys fs.FS, dsn string) migrations.Report {
	t.Helper()
	report, err := migrations.UpFiles(t.Context(), fsys, dsn, migrations.Options{Wait: 20 * time.Second})
	if err != nil {
		t.Fatalf("migrate: %v", err)
	}
	return report
}

// eventually waits up to 30 seconds for holds to return true.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	limit := time.After(30 * time.Second)
	for !holds() {
		select {
		case <-limit:
			t.Fatalf("not in time: %s", what)
		case <-tick.C:
		}
	}
}

// noLockLeft waits until the database has no advisory lock. A backend can briefly outlive its
// closed session.
func noLockLeft(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	eventually(t, "no advisory lock is left", func() bool {
		return query[int](t, conn, `SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`) == 0
	})
}

const secret = "correct horse battery"

func as(t *testing.T, dsn, login, password string) string {
	t.Helper()
	at, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	at.User = url.UserPassword(login, password)
	return at.String()
}

func migrated(t *testing.T) string {
	t.Helper()
	dsn := database(t)
	if _, err := migrations.Up(t.Context(), dsn, migrations.Options{}); err != nil {
		t.Fatal(err)
	}
	return dsn
}

// envOldWorker makes the test binary act as a worker that predates Leasehold. Its value is a
// connection string.
const envOldWorker = "MIGRATIONS_TEST_OLD_WORKER"

// beOldWorker deletes one queue row directly for each line of input. It prints the row count or the
// SQLSTATE.
func beOldWorker(dsn string) int {
	ctx := context.Background()
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	config.RuntimeParams["application_name"] = "old worker 0.9"
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer conn.Close(ctx)
	fmt.Println("ready")
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		tag, err := conn.Exec(ctx, `DELETE FROM leasehold.run_queue WHERE run_id = (SELECT run_id FROM leasehold.run_queue LIMIT 1)`)
		var refused *pgconn.PgError
		switch {
		case err == nil:
			fmt.Println(tag.RowsAffected())
		case errors.As(err, &refused):
			fmt.Println(refused.Code)
		default:
			fmt.Println(err)
		}
	}
	return 0
}
