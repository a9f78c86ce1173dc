package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// State compares a database with this program's migrations.
type State struct {
	// Version is the newest applied migration, 0 for an empty database.
	Version int64
	// Target is the newest migration that this program knows.
	Target int64
	// Speaks is this program's protocol version.
	Speaks int64
	// Protocol is the version of the database's functions, or 0 if none match its schema.
	Protocol int64
	// Minimum is the oldest protocol that the database's functions support.
	Minimum int64
	// Migrations lists the migrations that this program knows, in order.
	Migrations []Migration
	// FunctionsCurrent is true if the installed roles and functions match this program's.
	FunctionsCurrent bool
}

// Migration is the state of one versioned migration.
type Migration struct {
	Version   int64
	Name      string
	AppliedAt time.Time // zero while pending
}

// Current reports whether Up has nothing to do.
func (s State) Current() bool {
	return s.FunctionsCurrent && s.Version == s.Target && s.Pending() == 0
}

// Newer reports whether a later release has migrated the database. Up then changes nothing.
func (s State) Newer() bool { return s.Version > s.Target || s.Protocol > s.Speaks }

// Pending counts the migrations that Up would apply.
func (s State) Pending() int {
	pending := 0
	for _, m := range s.Migrations {
		if m.AppliedAt.IsZero() {
			pending++
		}
	}
	return pending
}

// Status reads the state of the database. It changes nothing and takes no lock. Any of Leasehold's
// roles may call it.
func Status(ctx context.Context, dsn string) (State, error) {
	return readStatus(ctx, thisRelease(), dsn)
}

func readStatus(ctx context.Context, r release, dsn string) (_ State, err error) {
	want, err := readSource(r)
	if err != nil {
		return State{}, err
	}
	db, err := openReading(dsn)
	if err != nil {
		return State{}, err
	}
	defer func() { err = errors.Join(withContextError(ctx, err), db.Close()) }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return State{}, fmt.Errorf("connect: %w", err)
	}
	defer conn.Close()
	return statusOn(ctx, conn, want)
}

const versionTablesSQL = `-- name: VersionTables
SELECT to_regclass('leasehold.schema_version') IS NOT NULL, to_regclass('leasehold.schema_digest') IS NOT NULL`

const appliedVersionsSQL = `-- name: AppliedVersions
SELECT version_id, max(tstamp) FROM leasehold.schema_version WHERE is_applied AND version_id > 0 GROUP BY version_id`

const storedDigestSQL = `-- name: StoredDigest
SELECT digest, schema_version, protocol, min_protocol FROM leasehold.schema_digest`

func statusOn(ctx context.Context, conn *sql.Conn, want source) (State, error) {
	status := State{Target: want.target(), Speaks: want.protocol}
	var hasVersions, hasDigest bool
	if err := conn.QueryRowContext(ctx, versionTablesSQL).Scan(&hasVersions, &hasDigest); err != nil {
		return State{}, fmt.Errorf("look for version tables: %w", err)
	}
	applied := map[int64]time.Time{}
	if hasVersions {
		var err error
		if applied, err = appliedVersions(ctx, conn); err != nil {
			return State{}, err
		}
	}
	for number := range applied {
		status.Version = max(status.Version, number)
	}
	for _, v := range want.versions {
		known := Migration{Version: v.number, Name: v.name, AppliedAt: applied[v.number]}
		status.Migrations = append(status.Migrations, known)
	}
	if !hasDigest {
		return status, nil
	}
	var digest string
	var at, speaks int64
	err := conn.QueryRowContext(ctx, storedDigestSQL).Scan(&digest, &at, &speaks, &status.Minimum)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return State{}, fmt.Errorf("read digest of functions: %w", err)
	}
	// Functions installed for another schema version may not fit the tables, even if their text is
	// the same.
	if at == status.Version {
		status.Protocol = speaks
		status.FunctionsCurrent = err == nil && digest == want.digest
	}
	return status, nil
}

func appliedVersions(ctx context.Context, conn *sql.Conn) (map[int64]time.Time, error) {
	rows, err := conn.QueryContext(ctx, appliedVersionsSQL)
	if err != nil {
		return nil, fmt.Errorf("read applied versions: %w", err)
	}
	defer rows.Close()
	applied := map[int64]time.Time{}
	for rows.Next() {
		var number int64
		var at time.Time
		if err := rows.Scan(&number, &at); err != nil {
			return nil, fmt.Errorf("read applied versions: %w", err)
		}
		applied[number] = at
	}
	if err := rows.Err(); err != nil {
		return nil, fmt.Errorf("read applied versions: %w", err)
	}
	return applied, nil
}
