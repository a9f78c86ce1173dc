package main

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/store"
)

// serverSettings are the same for Leasehold, pgbench and the peers. They keep full durability.
func serverSettings() map[string]string {
	return map[string]string{
		"fsync":                       "on",
		"synchronous_commit":          "on",
		"full_page_writes":            "on",
		"wal_compression":             "off",
		"shared_buffers":              "512MB",
		"max_wal_size":                "4GB",
		"min_wal_size":                "1GB",
		"checkpoint_timeout":          "15min",
		"max_connections":             "600",
		"autovacuum":                  "on",
		"track_io_timing":             "on",
		"jit":                         "off",
		"log_min_messages":            "error",
		"log_autovacuum_min_duration": "-1",
	}
}

const (
	templateName = "bench_template"
	loginPrefix  = "bench_"
)

// server is a private PostgreSQL with a migrated template database.
type server struct {
	cluster *localpg.Cluster
	pgbin   string
	made    atomic.Int64
	// plans, if not nil, explains statements on a migrated database before it is dropped.
	plans *plans
}

// startServer starts a server. extra overrides the default settings.
func startServer(ctx context.Context, pgbin string, extra map[string]string) (*server, error) {
	settings := serverSettings()
	maps.Copy(settings, extra)
	cluster, err := localpg.Start(ctx, localpg.Options{
		Find: localpg.FindOptions{Dir: pgbin}, Settings: settings,
	})
	if err != nil {
		return nil, fmt.Errorf("start PostgreSQL: %w", err)
	}
	s := &server{cluster: cluster, pgbin: cluster.Binaries().Dir}
	if err := s.prepare(ctx); err != nil {
		return nil, fmt.Errorf("%w (stopping the server: %w)", err, s.stop())
	}
	return s, nil
}

func (s *server) prepare(ctx context.Context) error {
	admin := s.cluster.DSN("postgres", localpg.Superuser)
	if err := migrations.CreateDatabase(ctx, admin, templateName); err != nil {
		return err
	}
	dsn := s.cluster.DSN(templateName, localpg.Superuser)
	if _, err := migrations.Up(ctx, dsn, migrations.Options{}); err != nil {
		return fmt.Errorf("migrate the template: %w", err)
	}
	return migrations.CreateLogins(ctx, dsn, loginPrefix, s.cluster.Password())
}

func (s *server) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return s.cluster.Stop(ctx)
}

func (s *server) admin(ctx context.Context, statements ...string) error {
	conn, err := pgx.Connect(ctx, s.cluster.DSN("postgres", localpg.Superuser))
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	for _, sql := range statements {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// withCommitDelay makes the server sleep before each WAL flush while do runs, in place of a slower disk.
func (s *server) withCommitDelay(ctx context.Context, delay time.Duration, do func() error) error {
	set := func(ctx context.Context, d time.Duration) error {
		return s.admin(ctx, "ALTER SYSTEM SET commit_siblings = 0", fmt.Sprint("ALTER SYSTEM SET commit_delay = ", d.Microseconds()), "SELECT pg_reload_conf()")
	}
	return firstOf(set(ctx, delay), do(), set(context.WithoutCancel(ctx), 0))
}

// database belongs to one experiment, so that others cannot affect its tables, plans or statistics.
type database struct {
	server *server
	name   string
	// ours reports whether it has the Leasehold schema.
	ours bool
	// via, if not "", is the address of a proxy to connect through.
	via string
	// super is a superuser pool for queries that are not measured.
	super  *pgxpool.Pool
	closes []func()
}

// migrated creates a database with the Leasehold schema.
func (s *server) migrated(ctx context.Context) (*database, error) {
	d, err := s.create(ctx, "TEMPLATE "+templateName)
	if err == nil {
		d.ours = true
		// The gate must accept the clone while it is empty, because some benchmarks insert tasks directly.
		_, err = d.super.Exec(ctx, "SELECT leasehold.enter_gate(false)")
	}
	return d, err
}
func (s *server) empty(ctx context.Context) (*database, error) { return s.create(ctx, "") }

func (s *server) create(ctx context.Context, options string) (*database, error) {
	name := fmt.Sprintf("bench_%d", s.made.Add(1))
	if err := s.admin(ctx, "CREATE DATABASE "+name+" "+options,
		"CHECKPOINT"); err != nil {
		return nil, err
	}
	super, err := pgxpool.New(ctx, s.cluster.DSN(name, localpg.Superuser))
	if err != nil {
		return nil, err
	}
	return &database{server: s, name: name, super: super}, nil
}

// dsn connects as a group role's login ("worker", …), or as the superuser ("").
func (d *database) dsn(role string) string {
	login := localpg.Superuser
	if role != "" {
		login = loginPrefix + role
	}
	dsn := d.server.cluster.DSN(d.name, login)
	if d.via == "" {
		return dsn
	}
	at, err := url.Parse(dsn)
	if err != nil {
		panic(err) // localpg returns valid URLs
	}
	at.Host = d.via
	return at.String()
}

// store opens the product's store for a role; it is closed with the database.
func (d *database) store(ctx context.Context, role string, conns int32) (*store.Store, error) {
	s, err := store.Open(ctx, store.Config{DSN: d.dsn(role), MaxConns: conns, AppName: "bench " + role, Logger: quiet()})
	if err != nil {
		return nil, fmt.Errorf("open store as %s: %w", role, err)
	}
	d.closes = append(d.closes, s.Close)
	return s, nil
}

// pool opens a plain pool of n warm connections for a role.
func (d *database) pool(ctx context.Context, role string, n int) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(d.dsn(role))
	if err != nil {
		return nil, err
	}
	config.MaxConns, config.MinConns = int32(n), int32(n)
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	d.closes = append(d.closes, pool.Close)
	return pool, nil
}

// settle updates the planner's statistics and vacuums, so that measurements start from the same
// state. The checkpoint was made when the database was created. One here would cause full-page WAL
// writes during the measurement.
func (d *database) settle(ctx context.Context) error { return d.exec(ctx, "VACUUM (ANALYZE)") }

func (d *database) exec(ctx context.Context, sql string, args ...any) error {
	if _, err := d.super.Exec(ctx, sql, args...); err != nil {
		return fmt.Errorf("%.60s…: %w", sql, err)
	}
	return nil
}

// close closes the database's connections and drops it.
func (d *database) close() {
	for i := len(d.closes) - 1; i >= 0; i-- {
		d.closes[i]()
	}
	if d.ours && d.server.plans != nil {
		d.server.plans.take(d)
	}
	d.super.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	// Ignore errors, because the whole server is deleted at the end.
	_ = d.server.admin(ctx, "DROP DATABASE IF EXISTS "+d.name+" WITH (FORCE)")
}

// query reads one row of one column.
func query[T any](ctx context.Context, d *database, sql string, args ...any) (T, error) {
	var v T
	if err := d.super.QueryRow(ctx, sql, args...).Scan(&v); err != nil {
		return v, fmt.Errorf("%.60s…: %w", sql, err)
	}
	return v, nil
}

// show returns the value of a server setting.
func (s *server) show(ctx context.Context, name string) (string, error) {
	conn, err := pgx.Connect(ctx, s.cluster.DSN("postgres", localpg.Superuser))
	if err != nil {
		return "", err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	var v string
	err = conn.QueryRow(ctx, "SELECT current_setting($1)", name).Scan(&v)
	return v, err
}
