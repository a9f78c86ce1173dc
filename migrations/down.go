package migrations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/sethvargo/go-retry"
)

// The refusals of [Down], which then has changed nothing. Both match protocol.ErrConflict.
var (
	// ErrInUse means that a Leasehold process is connected to the database.
	ErrInUse error = conflictError("stop Leasehold's processes first, and close a pooler's connections for them")
	// ErrWouldLoseWork means that the previous release would lose or misread stored work.
	ErrWouldLoseWork error = conflictError("let this work finish first, because the previous release would lose or misread it")
)

// Reversal says what [Down] did.
type Reversal struct {
	From, To int64 // newest applied version before and after
	// Reverted names the schema files whose Down sections ran, newest first.
	Reverted []string
	// Changed is false if this release had not migrated the database, or Down had already run.
	Changed bool
}

// exitGrace is how long [Down] waits for sessions to end. A backend can briefly outlive its client.
const exitGrace = 3 * time.Second

// Down returns the database to the previous release's tables, in one transaction. It drops the triggers and the private
// functions, so no program can work until the `migrate up` of either release has installed its own. dsn connects as for
// [Up]. Of opts, only Wait and Log apply.
//
// Down fails with [ErrInUse], [ErrWouldLoseWork] or [ErrDependents] if it would do harm, and with [ErrProgramOld] if a
// later release has migrated the database.
func Down(ctx context.Context, dsn string, opts Options) (Reversal, error) {
	return down(ctx, thisRelease(), dsn, opts)
}

func down(ctx context.Context, rel release, dsn string, opts Options) (done Reversal, err error) {
	err = withRun(ctx, rel, dsn, opts, func(r run) error {
		// goose's lock is still held if a killed migrator's statement has not ended yet.
		return withLock(ctx, r.conn, upLockID, r.opts.Wait, func() error {
			return withLock(ctx, r.conn, gooseLockID, r.opts.Wait, func() (err error) {
				done, err = r.down(ctx, rel.previous)
				return err
			})
		})
	})
	return done, err
}

func (r run) down(ctx context.Context, previous int64) (Reversal, error) {
	before, err := statusOn(ctx, r.conn, r.want)
	if err != nil {
		return Reversal{}, err
	}
	done := Reversal{From: before.Version, To: before.Version}
	if before.Newer() {
		return done, fmt.Errorf("%w (a later release has migrated it, and only that release can revert its changes)", ErrProgramOld)
	}
	if before.Version <= previous && before.Protocol < before.Speaks {
		return done, nil
	}
	var sections []script
	for i, v := range slices.Backward(r.want.versions) {
		if v.number <= previous || before.Migrations[i].AppliedAt.IsZero() {
			continue
		}
		_, section, found := strings.Cut(v.text, downMarker)
		if !found {
			return done, fmt.Errorf("schema/%s has no Down section", v.name)
		}
		sections = append(sections, script{v.name, section})
	}
	err = retry.Do(ctx, retry.WithMaxRetries(uint64(exitGrace/drainPollInterval), retry.NewConstant(drainPollInterval)), func(ctx context.Context) error {
		err := r.transaction(ctx, func(conn *pgx.Conn) error { return r.revert(ctx, conn, sections, previous) })
		if errors.Is(err, ErrInUse) {
			return retry.RetryableError(err)
		}
		return err
	})
	if err != nil {
		return done, err
	}
	done.To, done.Changed = previous, true
	for _, s := range sections {
		done.Reverted = append(done.Reverted, s.name)
	}
	return done, nil
}

// A process reads schema_digest before it starts work. So one that starts after this statement waits for the commit, and
// then finds that the database needs a migration.
const clearDigestSQL = `-- name: ClearDigest
LOCK leasehold.schema_digest; DELETE FROM leasehold.schema_digest`

// processSessionsSQL finds Leasehold's programs by their session names, and roles that are embedded in other programs by
// their logins. It leaves out migrators and processes that still wait for one. It reads only columns that need no privilege.
const processSessionsSQL = `-- name: ProcessSessions
SELECT format('"%s" as %s (pid %s)', a.application_name, a.usename, string_agg(a.pid::text, ', ' ORDER BY a.pid))
FROM pg_stat_activity a JOIN pg_roles l ON l.oid = a.usesysid
WHERE a.datname = current_database() AND a.pid <> pg_backend_pid() AND NOT starts_with(a.application_name, 'leasehold migrate')
  AND (a.application_name ~ '^leasehold (worker|dispatcher|reconciler|console|cli)\M'
       OR NOT l.rolsuper AND EXISTS (SELECT FROM pg_roles g WHERE pg_has_role(l.oid, g.oid, 'USAGE')
                                       AND g.rolname IN ('leasehold_worker', 'leasehold_dispatcher', 'leasehold_reconciler')))
GROUP BY a.application_name, a.usename ORDER BY 1`

// unreadableRunsSQL lists the first live runs with a journal format above $1, and counts the others.
const unreadableRunsSQL = `-- name: UnreadableRuns
SELECT CASE WHEN n <= 100 THEN format('run %s of task %s has journal format %s', run_id, task_id, journal_format)
            ELSE format('and %s more', total - 100) END
FROM (SELECT run_id, task_id, journal_format, row_number() OVER (ORDER BY run_id) AS n, count(*) OVER () AS total
      FROM leasehold.agent_runs WHERE finished_at IS NULL AND journal_format > $1::integer) r
WHERE n <= 101 ORDER BY n`

const forgetVersionsSQL = `-- name: ForgetVersions
DELETE FROM leasehold.schema_version WHERE version_id > $1`

// raiseException is the SQLSTATE of a plain RAISE, with which a Down section refuses.
const raiseException = "P0001"

// revert does the work of [Down] inside a transaction. sections are the Down sections to run.
func (r run) revert(ctx context.Context, conn *pgx.Conn, sections []script, previous int64) error {
	if err := asOwner(ctx, conn, script{"clear digest", clearDigestSQL}); err != nil {
		return err
	}
	if err := refuseListed(ctx, conn, ErrInUse, processSessionsSQL); err != nil {
		return err
	}
	// Functions and triggers go first, because they can use the types and columns that a Down section drops.
	// disabled_features stays, because the next migrator reads the installed features from it.
	kept := slices.Concat(publicFunctions(), []string{"disabled_features"}, namesIn(functionStatement, r.want.schemaScripts()...))
	private, err := installedFunctions(ctx, conn, kept)
	if err != nil {
		return err
	}
	if err := dropFunctions(ctx, conn, private); err != nil {
		return err
	}
	// Dropping the triggers has locked the tables, so no run can change after this check.
	if err := refuseListed(ctx, conn, ErrWouldLoseWork, unreadableRunsSQL, previousJournalFormat); err != nil {
		return err
	}
	for _, section := range sections {
		err := runScript(ctx, conn, script{"the Down section of schema/" + section.name, section.text})
		if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Code == raiseException {
			return fmt.Errorf("%w:\n  %s", ErrWouldLoseWork, refused.Message)
		}
		if err != nil {
			return err
		}
	}
	if _, err := conn.Exec(ctx, forgetVersionsSQL, previous); err != nil {
		return fmt.Errorf("delete schema versions: %w", err)
	}
	return nil
}
