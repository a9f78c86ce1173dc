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

	"github.com/leasehold/leasehold/internal/localpg"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/store"
)

// serverSettings are the same for us, for pgbench and for the peers. Nothing
// that a commit promises is switched off.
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
		"max_connections":             "400",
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

// server is a PostgreSQL of this program's own, with a migrated template.
type server struct {
	cluster *localpg.Cluster
	pgbin   string
	made    atomic.Int64
	// plans, if not nil, wants to see a migrated database before it is dropped.
	plans *plans
}

// startServer starts one. extra settings are laid over the usual ones; env is
// added to the server's environment.
func startServer(ctx context.Context, pgbin string, extra map[string]string, env ...string) (*server, error) {
	settings := serverSettings()
	maps.Copy(settings, extra)
	cluster, err := localpg.Start(ctx, localpg.Options{
		Find: localpg.FindOptions{Dir: pgbin}, Settings: settings, Env: env,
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

// database is one experiment's own: nothing of another experiment is in its
// tables, plans or statistics.
type database struct {
	server *server
	name   string
	// ours says that it has our schema.
	ours bool
	// via, if not "", is the address of a proxy to connect through.
	via string
	// super sees everything; it stands outside what is measured.
	super  *pgxpool.Pool
	closes []func()
}

// migrated makes a database with our schema, empty one without.
func (s *server) migrated(ctx context.Context) (*database, error) {
	d, err := s.create(ctx, "TEMPLATE "+templateName)
	if err == nil {
		d.ours = true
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
		panic(err) // localpg made it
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

// conn opens one connection that is closed with the database.
func (d *database) conn(ctx context.Context, role string) (*pgx.Conn, error) {
	conn, err := pgx.Connect(ctx, d.dsn(role))
	if err != nil {
		return nil, err
	}
	d.closes = append(d.closes, func() { _ = conn.Close(context.WithoutCancel(ctx)) })
	return conn, nil
}

func (d *database) conns(ctx context.Context, role string, n int) ([]*pgx.Conn, error) {
	out := make([]*pgx.Conn, n)
	for i := range out {
		var err error
		if out[i], err = d.conn(ctx, role); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// settle makes the next measurement start from the same point: statistics for
// the planner and no backlog of vacuum. There is no checkpoint here, since the
// first touch of each page after one writes the whole page to the log: it was
// made when the database was created.
func (d *database) settle(ctx context.Context) error { return d.exec(ctx, "VACUUM (ANALYZE)") }

func (d *database) exec(ctx context.Context, sql string, args ...any) error {
	if _, err := d.super.Exec(ctx, sql, args...); err != nil {
		return fmt.Errorf("%.60s…: %w", sql, err)
	}
	return nil
}

// close ends all that was opened on the database and drops it.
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
	// The server is thrown away at the end: a database that will not go only
	// takes room until then.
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

// show is a setting as the server has it.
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
