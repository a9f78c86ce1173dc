package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/internal/db/dbconn"
)

func (s *Store) openPool(
	ctx context.Context, cfg Config, size int32, name string, afterConnect func(context.Context, *pgx.Conn) error,
) (*pgxpool.Pool, error) {
	pc, err := s.parsePool(ctx, cfg, cfg.DSN, name, afterConnect)
	if err != nil {
		return nil, err
	}
	pc.MaxConns = size
	pc.MinConns = 0
	pc.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		current, err := s.currentSettings(ctx, cfg, name)
		if err != nil {
			return err
		}
		if current.ConnectTimeout <= 0 {
			current.ConnectTimeout = c.ConnectTimeout // the pool's default
		}
		*c = *current
		s.monitor.Watch(c)
		return nil
	}
	pool, err := pgxpool.NewWithConfig(ctx, pc)
	if err != nil {
		return nil, fmt.Errorf("open database pool: %w", err)
	}
	return pool, nil
}

// currentSettings returns the configuration of a new connection. pgx reads the CA certificate and password files only
// while it parses the DSN. So currentSettings parses the DSN each time, to pick up changes to those files.
func (s *Store) currentSettings(ctx context.Context, cfg Config, name string) (*pgx.ConnConfig, error) {
	dsn, err := cfg.currentDSN()
	if err != nil {
		return nil, err
	}
	pc, err := s.parsePool(ctx, cfg, dsn, name, nil)
	if err != nil {
		return nil, err
	}
	if cfg.BeforeConnect != nil {
		err = cfg.BeforeConnect(ctx, pc.ConnConfig)
	}
	return pc.ConnConfig, err
}

// parsePool parses dsn and installs the store's hooks.
func (s *Store) parsePool(
	ctx context.Context, cfg Config, dsn, name string, afterConnect func(context.Context, *pgx.Conn) error,
) (*pgxpool.Config, error) {
	pc, err := dbconn.ParsePool(dsn)
	if err != nil {
		return nil, err
	}
	pc.ConnConfig.RuntimeParams["application_name"] = name
	dbconn.UseISODates(pc.ConnConfig)
	pc.ConnConfig.Tracer = cfg.Tracer
	s.installGuards(pc, afterConnect)
	pc.ConnConfig.OnNotice = func(c *pgconn.PgConn, n *pgconn.Notice) {
		// The wait for the standby was cancelled, so the commit is visible here but may not be
		// replicated. This connection's acknowledgements no longer prove durability.
		if n.Routine == "SyncRepWaitForLSN" {
			c.CustomData()[dbcall.TaintKey] = true
			cfg.Logger.WarnContext(ctx, "synchronous replication wait was cancelled", "notice", n.Message)
		}
	}
	return pc, nil
}

func (c Config) currentDSN() (string, error) {
	if c.ReloadDSN == nil {
		return c.DSN, nil
	}
	return c.ReloadDSN()
}

// connectUnchecked opens a connection outside the pools, without checking the incarnation.
func (s *Store) connectUnchecked(ctx context.Context) (*pgx.Conn, error) {
	pc := s.pool.Config() // a copy
	if err := pc.BeforeConnect(ctx, pc.ConnConfig); err != nil {
		return nil, err
	}
	return dbconn.ConnectConfig(ctx, pc.ConnConfig)
}
