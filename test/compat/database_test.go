//go:build compat

package compat_test

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
)

// database is the database "leasehold" on a server of its own. Tests cannot share a server, because an
// upgrade can change its roles.
type database struct {
	t       *testing.T
	cluster *localpg.Cluster
}

// passwordFile is where a server's folder has the superuser's password.
const passwordFile = "superuser.password"

// startDatabase returns an empty database. Its server keeps its files in dir, or in a temporary folder if that is empty.
func startDatabase(t *testing.T, dir string) database {
	t.Helper()
	options, err := pgtest.ServerOptions(map[string]string{"max_connections": "200"})
	check(t, err)
	options.Dir = dir
	if exists(dir, passwordFile) {
		options.Password = readFile(t, dir, passwordFile)
	}
	cluster, err := localpg.Start(t.Context(), options)
	check(t, err)
	t.Cleanup(func() { cluster.Stop(context.Background()) })
	check(t, migrations.CreateDatabase(t.Context(), cluster.DSN("postgres", localpg.Superuser), "leasehold"))
	return database{t, cluster}
}

// DSN implements lab.Database.
func (d database) DSN(role string) string {
	if role == "superuser" {
		role = localpg.Superuser
	}
	return d.cluster.DSN("leasehold", role)
}

// as returns the environment that connects a command with a role's login.
func (d database) as(role string) []string { return []string{"LEASEHOLD_DATABASE_DSN=" + d.DSN(role)} }

// createLogins creates a login for each role. Its name is the role's, after prefix.
func (d database) createLogins(prefix string) {
	d.t.Helper()
	check(d.t, migrations.CreateLogins(d.t.Context(), d.DSN("superuser"), prefix, d.cluster.Password()))
}

// client runs a client program of PostgreSQL as the superuser.
func (d database) client(name string, args ...string) string {
	d.t.Helper()
	return output(d.t, "", filepath.Join(d.cluster.Binaries().Dir, name), append([]string{"--dbname", d.DSN("superuser")}, args...)...)
}

func (d database) psql(args ...string) string {
	d.t.Helper()
	return d.client("psql", append([]string{"--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set", "ON_ERROR_STOP=1"}, args...)...)
}

var (
	// groupStatement matches the statements of pg_dumpall that create Leasehold's roles, but not those of logins.
	groupStatement = regexp.MustCompile(`(?m)^(?:(?:CREATE|ALTER) ROLE|GRANT \w+ TO) leasehold_.*\n`)
	// restriction matches the commands of psql that have a random key, and that its older versions lack.
	restriction = regexp.MustCompile(`(?m)^\\(un)?restrict .*\n`)
)

// dump returns the SQL that creates the roles and the content of the database. The flags are those of pg_dump.
func (d database) dump(flags ...string) string {
	d.t.Helper()
	roles := groupStatement.FindAllString(d.client("pg_dumpall", "--roles-only"), -1)
	return strings.Join(roles, "") + restriction.ReplaceAllString(d.client("pg_dump", flags...), "")
}

// adoptServerSQL makes the gate take this server for the one that wrote the data. Otherwise the gate closes, as after
// any restore. Both servers are on their first timeline. The gates of older dumps have no OIDs.
const adoptServerSQL = `
SET LOCAL session_replication_role = replica;
UPDATE leasehold.database_gate SET postmaster_start = pg_postmaster_start_time(), system_identifier = (pg_control_system()).system_identifier;
DO $$ BEGIN
  UPDATE leasehold.database_gate g
  SET table_oid = g.tableoid::bigint, database_oid = (SELECT oid::bigint FROM pg_database WHERE datname = current_database());
EXCEPTION WHEN undefined_column THEN
  NULL;
END $$`

// load runs a file from dump, and leaves the database as if it had always been on this server.
func (d database) load(file string) {
	d.t.Helper()
	d.psql("--single-transaction", "--file", file)
	d.psql("--command", adoptServerSQL)
}
