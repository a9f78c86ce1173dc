package main

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"go.temporal.io/server/common/cluster"
	"go.temporal.io/server/common/config"
	"go.temporal.io/server/common/dynamicconfig"
	"go.temporal.io/server/common/log"
	"go.temporal.io/server/common/membership/static"
	"go.temporal.io/server/common/metrics"
	"go.temporal.io/server/common/persistence/sql/sqlplugin/postgresql"
	"go.temporal.io/server/common/primitives"
	"go.temporal.io/server/schema"
	pgschema "go.temporal.io/server/schema/postgresql/v12"
	"go.temporal.io/server/temporal"
)

// unlimited is a rate limit that the benchmark cannot reach.
const unlimited = 1_000_000

func throughputSettings() dynamicconfig.StaticClient {
	return dynamicconfig.StaticClient{
		dynamicconfig.EnableActivityEagerExecution.Key(): true,
		// Partitions spread a task queue over hosts. On one host they only add forwarding.
		dynamicconfig.MatchingNumTaskqueueReadPartitions.Key():  1,
		dynamicconfig.MatchingNumTaskqueueWritePartitions.Key(): 1,

		dynamicconfig.FrontendRPS.Key():                        unlimited,
		dynamicconfig.FrontendMaxNamespaceRPSPerInstance.Key(): unlimited,
		dynamicconfig.HistoryRPS.Key():                         unlimited,
		dynamicconfig.MatchingRPS.Key():                        unlimited,
		dynamicconfig.FrontendPersistenceMaxQPS.Key():          unlimited,
		dynamicconfig.HistoryPersistenceMaxQPS.Key():           unlimited,
		dynamicconfig.MatchingPersistenceMaxQPS.Key():          unlimited,
	}
}

// startServer creates the schema, starts all services on loopback and returns the frontend's address.
func startServer(ctx context.Context, dsn string, shards int, settings dynamicconfig.StaticClient) (string, error) {
	// The version check would contact temporal.io.
	settings[dynamicconfig.EnableServerVersionCheck.Key()] = false
	db, err := pgx.ParseConfig(dsn)
	if err != nil {
		return "", err
	}
	if err := createSchema(ctx, db); err != nil {
		return "", fmt.Errorf("create the schema: %w", err)
	}
	ports, err := freePorts(len(temporal.DefaultServices))
	if err != nil {
		return "", err
	}
	services, hosts := map[string]config.Service{}, map[primitives.ServiceName]static.Hosts{}
	for i, name := range temporal.DefaultServices {
		services[name] = config.Service{RPC: config.RPC{GRPCPort: ports[i], BindOnLocalHost: true}}
		hosts[primitives.ServiceName(name)] = static.SingleLocalHost("127.0.0.1:" + strconv.Itoa(ports[i]))
	}
	frontend := hosts[primitives.FrontendService].Self
	store := func(conns int) config.DataStore {
		return config.DataStore{SQL: &config.SQL{
			PluginName: postgresql.PluginNamePGX, User: db.User, Password: db.Password, DatabaseName: db.Database,
			ConnectProtocol: "tcp", ConnectAddr: net.JoinHostPort(db.Host, strconv.Itoa(int(db.Port))),
			MaxConns: conns, MaxIdleConns: conns, MaxConnLifetime: time.Hour,
		}}
	}
	server, err := temporal.NewServer(
		temporal.WithConfig(&config.Config{
			Persistence: config.Persistence{
				DefaultStore: "default", VisibilityStore: "visibility", NumHistoryShards: int32(shards),
				DataStores: map[string]config.DataStore{"default": store(20), "visibility": store(4)},
			},
			ClusterMetadata: &cluster.Config{
				FailoverVersionIncrement: 10, MasterClusterName: "active", CurrentClusterName: "active",
				ClusterInformation: map[string]cluster.ClusterInformation{
					"active": {Enabled: true, InitialFailoverVersion: 1, RPCAddress: frontend},
				},
			},
			DCRedirectionPolicy: config.DCRedirectionPolicy{Policy: "noop"},
			Services:            services,
			PublicClient:        config.PublicClient{HostPort: frontend},
		}),
		temporal.ForServices(temporal.DefaultServices),
		temporal.WithStaticHosts(hosts),
		temporal.WithDynamicConfigClient(settings),
		temporal.WithCustomMetricsHandler(metrics.NoopMetricsHandler),
		temporal.WithLogger(log.NewZapLogger(log.BuildZapLogger(log.Config{Level: "error"}))),
	)
	if err != nil {
		return "", err
	}
	return frontend, server.Start()
}

// createSchema puts the main and visibility tables into one database. They share a version row,
// which works because the server accepts a version that is newer than it expects.
func createSchema(ctx context.Context, db *pgx.ConnConfig) error {
	conn, err := pgx.ConnectConfig(ctx, db)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, part := range []string{"temporal", "visibility"} {
		sql, err := fs.ReadFile(schema.Assets(), "postgresql/v12/"+part+"/schema.sql")
		if err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, string(sql)); err != nil {
			return fmt.Errorf("%s: %w", part, err)
		}
	}
	if _, err := conn.Exec(ctx, `CREATE TABLE schema_version (version_partition integer, db_name text, curr_version text)`); err != nil {
		return err
	}
	_, err = conn.Exec(ctx, `INSERT INTO schema_version VALUES (0, current_database(), $1)`, pgschema.Version)
	return err
}

// freePorts returns n distinct unused loopback ports.
func freePorts(n int) ([]int, error) {
	ports := make([]int, n)
	for i := range ports {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			return nil, err
		}
		defer l.Close()
		ports[i] = l.Addr().(*net.TCPAddr).Port
	}
	return ports, nil
}
