package pgtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/localpg"
)

// DB is one test's database.
type DB struct {
	Name string
	// Cluster is the private server from [NewPrivate]. It is nil for [New].
	Cluster *localpg.Cluster
	// ExecMode, if set, is the default_query_exec_mode of the logins of [Roles].
	ExecMode string
	site     site
}

// New creates a migrated database. It is dropped when the test ends, even if clients are connected.
func New(t testing.TB) *DB {
	t.Helper()
	s, err := binary.open()
	if err != nil {
		t.Fatalf("prepare test server: %v", err)
	}
	return s.clone(t)
}

// NewPrivate creates a migrated database on a private server, which the test may configure, crash
// and restart. env is added to the server's environment. It takes about two seconds.
func NewPrivate(t testing.TB, settings map[string]string, env ...string) *DB {
	t.Helper()
	opts, err := ServerOptions(settings)
	if err != nil {
		t.Fatalf("describe private server: %v", err)
	}
	opts.Env = env
	cluster, err := localpg.Start(t.Context(), opts)
	if err != nil {
		t.Fatalf("start private server: %v", err)
	}
	t.Cleanup(func() {
		if err := cluster.Stop(context.Background()); err != nil {
			t.Errorf("stop private server: %v", err)
		}
	})
	s, err := prepareSite(t.Context(), cluster.DSN("postgres", localpg.Superuser))
	if err != nil {
		t.Fatalf("prepare private server: %v", err)
	}
	db := s.clone(t)
	db.Cluster = cluster
	return db
}

func (s site) clone(t testing.TB) *DB {
	t.Helper()
	name := "test_" + strings.ToLower(rand.Text()[:16])
	err := s.asAdmin(t.Context(), "postgres", "CREATE DATABASE "+quote(name)+" TEMPLATE "+quote(s.template))
	if err != nil {
		t.Fatalf("make test database: %v", err)
	}
	db := &DB{Name: name, ExecMode: os.Getenv(EnvExecMode), site: s}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if db.Cluster != nil {
			return // the whole server is removed, and the test may have crashed it
		}
		if err := s.asAdmin(ctx, "postgres", "DROP DATABASE IF EXISTS "+quote(name)+" WITH (FORCE)"); err != nil {
			t.Errorf("drop test database: %v", err)
		}
	})
	// The gate would accept the clone at its first write. Rows that a test inserts directly before that
	// would make it look like a restored copy. The commit is local, because a test may name a standby that is absent.
	if err := s.asAdmin(t.Context(), name, "SET synchronous_commit = local", "SELECT leasehold.require_known_database()"); err != nil {
		t.Fatalf("open the gate of the test database: %v", err)
	}
	return db
}

func (s site) asAdmin(ctx context.Context, database string, statements ...string) error {
	conn, err := pgx.Connect(ctx, s.dsn(database, ""))
	if err != nil {
		return fmt.Errorf("connect to the test server: %w", err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	for _, sql := range statements {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

// DSN returns a connection string for the login of one of [Roles]. "" and "superuser" are for
// inspecting the database; code under test never uses them.
func (db *DB) DSN(role string) string {
	if role != "" && role != "superuser" && !slices.Contains(Roles(), role) {
		panic("pgtest: no role " + role)
	}
	dsn := db.site.dsn(db.Name, role)
	switch {
	case db.ExecMode == "" || role == "" || role == "superuser":
		return dsn
	case strings.Contains(dsn, "?"):
		return dsn + "&default_query_exec_mode=" + db.ExecMode
	}
	return dsn + "?default_query_exec_mode=" + db.ExecMode
}

// Pool opens a pool for the role and closes it when the test ends.
func (db *DB) Pool(t testing.TB, role string) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(db.DSN(role))
	if err != nil {
		t.Fatalf("read connection string: %v", err)
	}
	config.MaxConns = 16
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatalf("open pool for %s: %v", role, err)
	}
	t.Cleanup(pool.Close)
	return pool
}

// Conn opens one connection for the role and closes it when the test ends.
func (db *DB) Conn(t testing.TB, role string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), db.DSN(role))
	if err != nil {
		t.Fatalf("connect as %s: %v", role, err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) }) // the test may have terminated its backend
	return conn
}
