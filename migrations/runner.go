package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/pressly/goose/v3"
)

// owner is the no-login role that owns every object. The migrator assumes it with SET ROLE.
const owner = "leasehold_owner"

// Options configures [Up]. The zero value suits a call at start-up.
type Options struct {
	// Wait bounds the wait for another migration, and the retries of each step whose tables are in
	// use. The default is five minutes.
	Wait time.Duration
	// Log receives progress messages. If it is nil, they are discarded.
	Log *slog.Logger
	// Repair reinstalls roles, functions and triggers even if their recorded version is current.
	// It does nothing on a database that a newer release has migrated.
	Repair bool
	// Without disables features. Changing it on an installed database needs Repair.
	Without Without
	// Detect makes [Up] ignore Without and choose the features itself. An installed database keeps its features, and a
	// new one gets those that the server and the login allow. [Preflight] reports which features were disabled.
	Detect bool
}

func (o Options) withDefaults() Options {
	if o.Wait <= 0 {
		o.Wait = 5 * time.Minute
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}

// Report says what [Up] did.
type Report struct {
	From, To  int64 // newest applied version before and after
	Applied   []Applied
	Functions bool // roles and functions were reinstalled
	// Newer is true if a later release has migrated this database, so nothing was done.
	Newer bool
}

// Applied is one migration that this call applied.
type Applied struct {
	Version int64
	Name    string
	Took    time.Duration
}

// Up brings the database to this program's schema, functions and roles. dsn connects as the
// migrator: a superuser, or the database's owner with the privileges in docs/operations/database.md. It fails
// with [ErrProgramOld] if the database is so much newer that this program cannot work on it.
func Up(ctx context.Context, dsn string, opts Options) (Report, error) {
	return up(ctx, thisRelease(), dsn, opts)
}

func up(ctx context.Context, rel release, dsn string, opts Options) (report Report, err error) {
	err = withRun(ctx, rel, dsn, opts, func(r run) (err error) {
		report, err = r.up(ctx)
		return err
	})
	return report, err
}

// withRun opens the migrator's session, and calls do.
func withRun(ctx context.Context, rel release, dsn string, opts Options, do func(run) error) (err error) {
	want, err := readSource(rel)
	if err != nil {
		return err
	}
	db, err := openSessions(dsn, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(withContextError(ctx, err), db.Close()) }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer conn.Close()
	return do(run{want: want, dsn: dsn, conn: conn, opts: opts.withDefaults()})
}

func (r run) up(ctx context.Context) (Report, error) {
	before, err := statusOn(ctx, r.conn, r.want)
	if err != nil {
		return Report{}, err
	}
	// Refuse the call if Options.Without disables other features than the installed database does. An empty Without is
	// accepted if the database is already current, because nothing will be installed.
	if !r.opts.Repair && !r.opts.Detect && !before.Newer() && (!before.Current() || r.opts.Without != Without{}) {
		if err := r.opts.Without.refuseChange(ctx, r.conn); err != nil {
			return Report{}, err
		}
	}
	if (before.Current() && !r.opts.Repair) || before.Newer() {
		return Report{From: before.Version, To: before.Version, Newer: before.Newer()}, before.Serves()
	}
	if holder, found := lockHolder(ctx, r.conn, upLockID); found {
		r.opts.Log.InfoContext(ctx, "waiting for another migration", "holder", holder)
	}
	var report Report
	err = withLock(ctx, r.conn, upLockID, r.opts.Wait, func() error {
		if r.opts.Detect {
			if r.opts.Without, err = detectWithout(ctx, r.conn, r.want); err != nil {
				return err
			}
		}
		r.want = r.opts.Without.apply(r.want)
		report, err = r.all(ctx)
		return err
	})
	return report, err
}

// withContextError makes a non-nil err also match ctx.Err() if ctx has ended. The driver sometimes reports a cancelled
// statement only as a closed connection.
func withContextError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w: %w", ctx.Err(), err)
}

// run is one call of Up or Down.
type run struct {
	want source
	dsn  string
	conn *sql.Conn // holds the lock
	opts Options
}

// all runs every step of Up, with the lock held. It rereads the status first, because the previous lock holder has probably
// done the work.
func (r run) all(ctx context.Context) (Report, error) {
	before, err := statusOn(ctx, r.conn, r.want)
	if err != nil {
		return Report{}, err
	}
	report := Report{From: before.Version, To: before.Version, Newer: before.Newer()}
	if (before.Current() && !r.opts.Repair) || before.Newer() {
		return report, before.Serves()
	}
	if err := r.preflight(ctx); err != nil {
		return report, err
	}
	if err := r.roles(ctx); err != nil {
		return report, err
	}
	target, last := r.want.target(), r.want.handoverFile(before)
	if last != nil {
		target--
	}
	if report.Applied, err = r.schema(ctx, target); err != nil {
		return report, err
	}
	after, err := statusOn(ctx, r.conn, r.want)
	if err != nil {
		return report, err
	}
	report.To = after.Version
	if after.FunctionsCurrent && last == nil && !r.opts.Repair {
		return report, nil
	}
	began := time.Now()
	if err := r.functions(ctx, last); err != nil {
		return report, err
	}
	report.To, report.Functions = r.want.target(), true
	if last != nil {
		report.Applied = append(report.Applied, Applied{Version: last.number, Name: last.name, Took: time.Since(began)})
	}
	return report, nil
}

const createDigestSQL = `-- name: CreateDigest
CREATE TABLE IF NOT EXISTS leasehold.schema_digest (
  one            boolean PRIMARY KEY DEFAULT true CHECK (one),
  digest         text NOT NULL,
  schema_version bigint NOT NULL,
  protocol       bigint NOT NULL,
  min_protocol   bigint NOT NULL,
  applied_at     timestamptz NOT NULL DEFAULT clock_timestamp()
);
GRANT SELECT ON leasehold.schema_digest TO PUBLIC`

// roles runs separation.sql and roles.sql.
func (r run) roles(ctx context.Context) error {
	return r.transaction(ctx, func(conn *pgx.Conn) error {
		for _, s := range []script{separation(nil), r.want.roles} {
			if err := runScript(ctx, conn, s); err != nil {
				return err
			}
		}
		return asOwner(ctx, conn, script{name: "digest table", text: createDigestSQL})
	})
}

// schema applies the versioned migrations up to target. Each commits together with its row in the version table.
func (r run) schema(ctx context.Context, target int64) (_ []Applied, err error) {
	db, err := openSessions(r.dsn, owner)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	locker, err := newPollingLock(gooseLockID, r.opts.Wait)
	if err != nil {
		return nil, err
	}
	versions, err := newVersionStore()
	if err != nil {
		return nil, err
	}
	provider, err := goose.NewProvider(goose.DialectCustom, db, r.want.schema,
		goose.WithStore(versions),
		goose.WithSessionLocker(locker),
		goose.WithDisableGlobalRegistry(true),
		goose.WithSlog(r.opts.Log),
	)
	if err != nil {
		return nil, fmt.Errorf("read schema migrations: %w", err)
	}
	var results []*goose.MigrationResult
	err = r.retryOnContention(ctx, func() error {
		done, err := provider.UpTo(ctx, target)
		if partial, ok := errors.AsType[*goose.PartialError](err); ok {
			// goose's message gives only the version number, so name the file.
			done, err = partial.Applied, fmt.Errorf("run schema/%s: %w", partial.Failed.Source.Path, partial.Err)
		}
		results = append(results, done...)
		return err
	})
	applied := make([]Applied, 0, len(results))
	for _, result := range results {
		did := Applied{Version: result.Source.Version, Name: result.Source.Path, Took: result.Duration}
		applied = append(applied, did)
		r.opts.Log.InfoContext(ctx, "migration applied", "version", did.Version, "name", did.Name, "took", did.Took)
	}
	if err != nil {
		return applied, fmt.Errorf("apply schema migrations: %w", err)
	}
	return applied, nil
}

const saveDigestSQL = `-- name: SaveDigest
INSERT INTO leasehold.schema_digest (digest, schema_version, protocol, min_protocol) VALUES ($1, $2, $3, $4)
ON CONFLICT (one) DO UPDATE
   SET digest = excluded.digest, schema_version = excluded.schema_version,
       protocol = excluded.protocol, min_protocol = excluded.min_protocol, applied_at = clock_timestamp()`

const grantVersionsSQL = `-- name: GrantVersions
GRANT SELECT ON leasehold.schema_version TO PUBLIC`

// functions installs all functions and their digest in one transaction, so callers see either the
// old set or the new one. The transaction begins with the schema file last, unless that is nil.
func (r run) functions(ctx context.Context, last *version) error {
	return r.transaction(ctx, func(conn *pgx.Conn) error {
		if err := asOwner(ctx, conn); err != nil {
			return err
		}
		if last != nil {
			if err := last.apply(ctx, conn); err != nil {
				return err
			}
		}
		// Every program reads the two version tables for its readiness check. USAGE on the schema
		// limits the grant to Leasehold's roles.
		if _, err := conn.Exec(ctx, grantVersionsSQL); err != nil {
			return fmt.Errorf("grant on the version table: %w", err)
		}
		if _, err := conn.Exec(ctx, saveDigestSQL, r.want.digest, r.want.target(), r.want.protocol, r.want.minimum); err != nil {
			return fmt.Errorf("save digest of functions: %w", err)
		}
		return installFunctions(ctx, conn, r.want)
	})
}

// asOwner runs scripts as the owner, for the rest of the transaction.
func asOwner(ctx context.Context, conn *pgx.Conn, scripts ...script) error {
	if _, err := conn.Exec(ctx, "SET LOCAL ROLE "+owner); err != nil {
		return fmt.Errorf("become %s: %w", owner, err)
	}
	for _, s := range scripts {
		if err := runScript(ctx, conn, s); err != nil {
			return err
		}
	}
	return nil
}

// transaction runs do in one transaction of the locked session. It may call do more than once.
func (r run) transaction(ctx context.Context, do func(*pgx.Conn) error) error {
	return r.retryOnContention(ctx, func() error {
		return onSession(ctx, r.conn, func(ctx context.Context, conn *pgx.Conn) error {
			return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return do(tx.Conn()) })
		})
	})
}
