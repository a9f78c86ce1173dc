package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Without disables features that a managed server may not offer. Leases, revisions and the ledger
// do not depend on them. docs/operations/managed.md describes the consequences.
type Without struct {
	// WAL disables all calls of PostgreSQL's WAL and pg_control functions. A server restart then looks the same as a
	// standby's promotion, so both must be acknowledged as a failover. If contract.durability is "platform", a
	// reconciler can acknowledge them.
	WAL bool
	// Watchdog: pg_signal_backend and pg_read_all_stats are not needed. The connection of a frozen
	// client is not terminated.
	Watchdog bool
}

// names are the features as leasehold.disabled_features() lists them.
func (w Without) names() (names []string) {
	if w.WAL {
		names = append(names, "wal")
	}
	if w.Watchdog {
		names = append(names, "watchdog")
	}
	return names
}

// flags describes w in terms of the command line.
func (w Without) flags() string {
	if w == (Without{}) {
		return "no --without flag"
	}
	return "--without-" + strings.Join(w.names(), " --without-")
}

// apply changes the migration scripts so that they do not use the disabled features. It keeps source.digest, so that a program
// accepts the database whichever features were disabled.
func (w Without) apply(s source) source {
	if w.WAL {
		s.schema = schemaWithoutWAL{s.schema}
	}
	if w.Watchdog {
		s.roles.text = "SET leasehold.without_watchdog = on; " + s.roles.text
	}
	if w != (Without{}) {
		s.functions = append(s.functions, script{name: "disabled features", text: fmt.Sprintf(disabledFeaturesSQL, strings.Join(w.names(), ","))})
	}
	return s
}

const disabledFeaturesSQL = `-- name: DisabledFeatures
CREATE OR REPLACE FUNCTION leasehold.disabled_features() RETURNS text[]
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$ SELECT '{%s}'::text[] $$`

// installedWithoutSQL reads the catalogue, which needs no privilege. It returns no row before the
// first installation.
const installedWithoutSQL = `-- name: InstalledWithout
SELECT bool_or(p.proname = 'disabled_features' AND p.prosrc ~ '\mwal\M'),
       bool_or(p.proname = 'disabled_features' AND p.prosrc ~ '\mwatchdog\M')
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
WHERE n.nspname = 'leasehold' AND p.proname IN ('disabled_features', 'enter_gate') HAVING count(*) > 0`

func installedWithout(ctx context.Context, conn *sql.Conn) (w Without, installed bool, err error) {
	err = onSession(ctx, conn, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, installedWithoutSQL).Scan(&w.WAL, &w.Watchdog)
	})
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return w, false, nil
	case err != nil:
		return w, false, fmt.Errorf("read disabled features: %w", err)
	}
	return w, true, nil
}

// detectWithout returns the installed choice, or else the features that cannot be installed.
func detectWithout(ctx context.Context, conn *sql.Conn, want source) (Without, error) {
	w, installed, err := installedWithout(ctx, conn)
	if err != nil || installed {
		return w, err
	}
	err = onSession(ctx, conn, func(ctx context.Context, conn *pgx.Conn) error {
		// Any missing privilege disables the watchdog here. If another privilege is missing too, the installation fails
		// later and names it.
		w.Watchdog = run{want: want}.tryRoles(ctx, conn) != nil
		for _, f := range serverFunctions() {
			problem, err := f.check(ctx, conn)
			if err != nil {
				return fmt.Errorf("check function %s: %w", f.name, err)
			}
			w.WAL = w.WAL || problem != nil && f.feature == "wal"
			w.Watchdog = w.Watchdog || problem != nil && f.feature == "watchdog"
		}
		return nil
	})
	return w, err
}

// refuseChange keeps a forgotten or mistyped flag from changing a database in use.
func (w Without) refuseChange(ctx context.Context, conn *sql.Conn) error {
	has, installed, err := installedWithout(ctx, conn)
	if err != nil || !installed || has == w {
		return err
	}
	return fmt.Errorf("%w: the database was installed with %s, but this call has %s: use the same flags, or add --repair to change them",
		protocol.ErrInvalid, has.flags(), w.flags())
}

// The first migration calls WAL functions (identitySQL) to record the server's identity. A released file cannot change,
// so schemaWithoutWAL substitutes unknownIdentitySQL when the file is read.
const (
	firstMigration = "0001_create_ledger.sql"
	identitySQL    = "c.system_identifier::text, left(pg_walfile_name(pg_current_wal_lsn()), 8), pg_postmaster_start_time()\n" +
		"FROM pg_control_system() c;"
	unknownIdentitySQL = "'unknown', 'unknown', pg_postmaster_start_time();"
)

// schemaWithoutWAL serves the first migration without its calls of WAL functions.
type schemaWithoutWAL struct{ fs.FS }

func (s schemaWithoutWAL) Open(name string) (fs.File, error) {
	file, err := s.FS.Open(name)
	if err != nil || name != firstMigration {
		return file, err
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return replacedFile{file, strings.NewReader(strings.Replace(string(text), identitySQL, unknownIdentitySQL, 1))}, nil
}

type replacedFile struct {
	fs.File

	content io.Reader
}

func (f replacedFile) Read(p []byte) (int, error) { return f.content.Read(p) }
