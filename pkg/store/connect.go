package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/dbconn"
)

func (s *Store) openPool(
	ctx context.Context, cfg Config, size int32, name string, afterConnect func(context.Context, *pgx.Conn) error,
) (*pgxpool.Pool, error) {
	parse := func(dsn string) (*pgxpool.Config, error) { return s.parsePool(ctx, cfg, dsn, name, afterConnect) }
	pc, err := parse(cfg.DSN)
	if err != nil {
		return nil, err
	}
	pc.MaxConns = size
	pc.MinConns = 0
	// pgx reads the CA and the password file while parsing, so each connection parses again.
	pc.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		dsn, err := cfg.currentDSN()
		if err != nil {
			return err
		}
		current, err := parse(dsn)
		if err != nil {
			return err
		}
		if current.ConnConfig.ConnectTimeout <= 0 {
			current.ConnConfig.ConnectTimeout = c.ConnectTimeout // the pool's default
		}
		*c = *current.ConnConfig
		if cfg.BeforeConnect == nil {
			return nil
		}
		return cfg.BeforeConnect(ctx, c)
	}
	pool, err := pgxpool.NewWithConfig(ctx, pc)
	if err != nil {
		return nil, fmt.Errorf("open database pool: %w", err)
	}
	return pool, nil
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
	pc.ConnConfig.Tracer = cfg.Tracer
	s.installGuards(pc, afterConnect)
	pc.ConnConfig.OnNotice = func(c *pgconn.PgConn, n *pgconn.Notice) {
		// The wait for the standby was cancelled, so the commit is visible here but may not be
		// replicated. This connection's acknowledgements no longer prove durability.
		if n.Routine == "SyncRepWaitForLSN" {
			c.CustomData()[taintKey] = true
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
