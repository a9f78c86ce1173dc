package migrations

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pressly/goose/v3"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

// Target returns the version of the newest migration that this program knows.
func Target() (int64, error) {
	entries, err := fs.ReadDir(files, "schema") // sorted by name, and never empty
	if err != nil {
		return 0, fmt.Errorf("list schema migrations: %w", err)
	}
	return goose.NumericComponent(entries[len(entries)-1].Name())
}

const installedVersionSQL = `-- name: InstalledVersion
SELECT schema_version, protocol, min_protocol FROM leasehold.schema_digest`

// Installed is a cheap [Status] for a program that is already connected. It reads one row, which is enough for
// [State.Serves]. Protocol is 0 if no functions are installed. Migrations and FunctionsCurrent may be unset.
func Installed(ctx context.Context, pool *pgxpool.Pool) (State, error) {
	target, err := Target()
	if err != nil {
		return State{}, err
	}
	state := State{Target: target, Speaks: Protocol}
	_, err = dbcall.Query(ctx, pool, dbcall.Retried("read the schema version", installedVersionSQL), func(row pgx.CollectableRow) (struct{}, error) {
		return struct{}{}, row.Scan(&state.Version, &state.Protocol, &state.Minimum)
	})
	// A store's pool calls functions on each new connection, and a database of another version may lack those.
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(refused.Code, "42") {
		return Status(ctx, pool.Config().ConnString())
	}
	return state, err
}
