// Package devdb starts a private, migrated PostgreSQL for development, examples and tests. It is
// the database of "leasehold dev".
//
// The server listens on loopback, runs as an unprivileged user and never outlives the program. It
// is not for production: it has no TLS or backups, and all logins share one password.
package devdb

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
)

// LoginPrefix precedes a role's name in the name of its login.
const LoginPrefix = "dev_"

const database = "leasehold"

// Options configures [Start]. The zero value gives a temporary database on a free port.
type Options struct {
	// Dir keeps the data across starts. If it is empty, the data is deleted on exit.
	Dir string
	// Port is the port on 127.0.0.1. Zero selects a free one.
	Port int
	// BinDir holds the server binaries. If it is empty, they are searched for and then downloaded.
	BinDir string
	// NoFetch disables the download.
	NoFetch bool
}

// DB is a running server.
type DB struct{ cluster *localpg.Cluster }

// Start starts the server, migrates it and creates a login for each role. ctx limits only the start.
func Start(ctx context.Context, o Options) (*DB, error) {
	cluster, err := localpg.Start(ctx, localpg.Options{Dir: o.Dir, Port: o.Port, Find: localpg.FindOptions{Dir: o.BinDir, NoFetch: o.NoFetch}})
	if err != nil {
		return nil, err
	}
	db := &DB{cluster}
	if err := db.migrate(ctx); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	if err := db.reopen(ctx); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// reopen tells the gate that the server was only restarted. A reconciler could not tell, because it finds its heartbeats by the
// server's address, and the port changes.
func (db *DB) reopen(ctx context.Context) error {
	st, err := store.Open(ctx, store.Config{DSN: db.DSN("reconciler"), MaxConns: 1})
	if err != nil {
		return err
	}
	defer st.Close()
	_, err = st.ReopenAfterRestart(ctx, store.Beat{})
	return err
}

func (db *DB) migrate(ctx context.Context) error {
	if err := migrations.CreateDatabase(ctx, db.cluster.DSN("postgres", localpg.Superuser), database); err != nil {
		return err
	}
	if _, err := migrations.Up(ctx, db.DSN("migrator"), migrations.Options{}); err != nil {
		return err
	}
	return migrations.CreateLogins(ctx, db.DSN("migrator"), LoginPrefix, db.cluster.Password())
}

// DSN returns the connection string of a role in [migrations.Logins], such as "operator". The role
// "migrator" is the superuser.
func (db *DB) DSN(role string) string {
	if role == "migrator" {
		return db.cluster.DSN(database, localpg.Superuser)
	}
	return db.cluster.DSN(database, LoginPrefix+role)
}

// DSNs returns the connection strings for a [runner.Service].
func (db *DB) DSNs() map[runner.Role]string {
	dsns := map[runner.Role]string{}
	for _, role := range []runner.Role{runner.RoleWorker, runner.RoleDispatcher, runner.RoleReconciler} {
		dsns[role] = db.DSN(string(role))
	}
	return dsns
}

// LogFile returns the path of the server's log.
func (db *DB) LogFile() string { return db.cluster.LogFile() }

// Done is closed when the server has exited.
func (db *DB) Done() <-chan struct{} { return db.cluster.Done() }

// Close stops the server and deletes temporary data.
func (db *DB) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return db.cluster.Stop(ctx)
}
