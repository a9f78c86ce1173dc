package sqltool

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Kind is the value of kind: for a tool of this package.
const Kind = "sql"

// Factory makes adapters of kind sql.
func Factory() tools.Factory {
	return tools.Factory{
		Kind:     Kind,
		Connects: true,
		Config:   func() any { return defaults() },
		Describe: func(cfg any) (tools.Capabilities, error) {
			caps, _, err := check(cfg.(*Config))
			return caps, err
		},
		New: func(name string, cfg any, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			return newAdapter(name, cfg.(*Config), deps)
		},
	}
}

// newAdapter returns the adapter. If the database is reachable, it also validates the statement.
func newAdapter(name string, cfg *Config, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
	caps, dsn, err := check(cfg)
	if err != nil {
		return nil, tools.Capabilities{}, err
	}
	a := &adapter{Config: cfg, known: &secret.Redactor{}}
	if !deps.HasInputSchema {
		a.members = membersRead(cfg.Statement)
	}
	config, err := a.parse(dsn)
	if err != nil {
		return nil, tools.Capabilities{}, fmt.Errorf("dsn: %w", err)
	}
	config.MaxConns = cfg.Connections
	config.AfterConnect = a.inspect
	// Read the password and TLS files again for each connection, so that a rotation needs no restart. Keep the original
	// address even if the connection string has changed, because another database would lack the recorded effects.
	config.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
		fresh, err := a.parse(dsn)
		if err != nil {
			return err
		}
		original, err := a.parse(func() (string, error) { return config.ConnString(), nil }) // reads the TLS files
		if err != nil {
			return err
		}
		original.ConnConfig.Password, original.ConnConfig.ConnectTimeout = fresh.ConnConfig.Password, c.ConnectTimeout
		*c = *original.ConnConfig
		configure(c, name)
		return nil
	}
	if a.pool, err = pgxpool.NewWithConfig(context.Background(), config); err != nil {
		return nil, tools.Capabilities{}, errors.New("dsn: " + a.known.Text(err.Error()))
	}
	if err := a.probe(); err != nil {
		a.pool.Close()
		return nil, tools.Capabilities{}, err
	}
	return a, caps, nil
}

func configure(c *pgx.ConnConfig, name string) {
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "leasehold " + name
	}
	// Override the connection string's query mode. The simple protocol accepts several statements,
	// which could include COMMIT. A named prepared statement would be missing in a pooler's next
	// session.
	c.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	c.ValidateConnect = requirePrimary
	c.OnNotice = taintOnCancelledSync
}

func (a *adapter) parse(dsn secret.Source) (*pgxpool.Config, error) {
	text, err := dsn()
	if err != nil && dbconn.ResemblesDSN(a.DSN.ValueEnv+a.DSN.ValueFile) {
		return nil, errors.New("value_env or value_file must name a variable or file that holds the connection string")
	}
	if err != nil {
		return nil, err
	}
	a.known.Learn(text)
	config, err := dbconn.ParsePool(text)
	if err != nil {
		return nil, err
	}
	a.known.Learn(config.ConnConfig.Password)
	return config, nil
}
