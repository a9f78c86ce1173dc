package sqltool

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/secret"
)

// Kind is the value of kind: for a tool of this package.
const Kind = "sql"

// Factory makes adapters of kind sql.
func Factory() tools.Factory {
	return tools.Factory{
		Kind:   Kind,
		Config: func() any { return defaults() },
		Describe: func(cfg any) (tools.Capabilities, error) {
			caps, _, err := check(cfg.(*Config))
			return caps, err
		},
		New: func(name string, cfg any, _ tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			return newAdapter(name, cfg.(*Config))
		},
	}
}

// newAdapter refuses a statement that the database, if it is there, refuses.
func newAdapter(name string, cfg *Config) (tools.Adapter, tools.Capabilities, error) {
	caps, dsn, err := check(cfg)
	if err != nil {
		return nil, tools.Capabilities{}, err
	}
	a := &adapter{Config: cfg, known: &secret.Redactor{}}
	config, err := a.parse(dsn)
	if err != nil {
		return nil, tools.Capabilities{}, fmt.Errorf("dsn: %w", err)
	}
	config.MaxConns = cfg.Connections
	if params := config.ConnConfig.RuntimeParams; params["application_name"] == "" {
		params["application_name"] = "leasehold " + name
	}
	// One statement is one statement: the simple protocol, which a connection
	// string may ask for, takes several, and a COMMIT among them. A prepared
	// statement with a name would be missing in the next session of a pooler.
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	config.ConnConfig.ValidateConnect = primary
	config.ConnConfig.OnNotice = heed
	config.AfterConnect = a.inspect
	// A rotated password takes effect without a restart.
	config.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
		fresh, err := a.parse(dsn)
		if err != nil {
			return err
		}
		c.Password = fresh.ConnConfig.Password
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

func (a *adapter) parse(dsn secret.Source) (*pgxpool.Config, error) {
	text, err := dsn()
	if err != nil {
		return nil, err
	}
	a.known.Learn(text)
	config, err := pgxpool.ParseConfig(text)
	if err != nil {
		// Its words quote the connection string.
		return nil, errors.New("is not a valid connection string")
	}
	a.known.Learn(config.ConnConfig.Password)
	return config, nil
}
