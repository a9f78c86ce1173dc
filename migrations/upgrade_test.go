package migrations_test

import (
	"context"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
)

// nextRelease returns the real migrations with one more file.
func nextRelease(t *testing.T, name, sql string) fstest.MapFS {
	t.Helper()
	names, err := fs.Glob(os.DirFS("."), "*/*.sql")
	if err != nil {
		t.Fatal(err)
	}
	nested, _ := fs.Glob(os.DirFS("."), "functions/*/*.sql") // the pattern is valid
	names = append(names, nested...)
	all := fstest.MapFS{name: text(sql)}
	for _, name := range append(names, "roles.sql") {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = text(string(content))
	}
	return all
}

func TestUpDoesNotLockTablesForUnchangedTriggers(t *testing.T) {
	t.Parallel()
	dsn := migrated(t)
	writer := connect(t, dsn)
	tables := query[string](t, writer, `SELECT string_agg(DISTINCT tgrelid::regclass::text, ', ') FROM pg_trigger`)
	mustExec(t, writer, "BEGIN; LOCK "+tables+" IN ROW EXCLUSIVE MODE")
	if report := up(t, nextRelease(t, "functions/z.sql", "-- a change"), dsn); !report.Functions {
		t.Errorf("report = %+v, want new functions", report)
	}
}

func TestUpRestoresMissingDisabledAndChangedTriggers(t *testing.T) {
	t.Parallel()
	dsn := migrated(t)
	conn := connect(t, dsn)
	const triggers = `SELECT string_agg(pg_get_triggerdef(oid) || tgenabled::text, E'\n' ORDER BY tgname) FROM pg_trigger`
	want := query[string](t, conn, triggers)
	mustExec(t, conn, `DROP TRIGGER agent_runs_kept ON leasehold.agent_runs;
		ALTER TABLE leasehold.agent_runs DISABLE TRIGGER agent_runs_birth;
		CREATE OR REPLACE TRIGGER agent_runs_frozen BEFORE UPDATE OF input ON leasehold.agent_runs
		  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('other')`)
	up(t, nextRelease(t, "functions/z.sql", "-- a change"), dsn)
	if got := query[string](t, conn, triggers); got != want {
		t.Errorf("triggers:\n%s\nwant:\n%s", got, want)
	}
}

func TestUpYieldsToWritersBehindALongTransaction(t *testing.T) {
	t.Parallel()
	for name, sql := range map[string]string{
		"schema/0002_more.sql": "-- +goose Up\nALTER TABLE leasehold.log ADD COLUMN more int;",
		"functions/b.sql": "CREATE OR REPLACE TRIGGER same BEFORE UPDATE ON leasehold.log " +
			"FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn, next := database(t), files(map[string]string{name: sql})
			up(t, files(nil), dsn)
			long, writer := connect(t, dsn), connect(t, dsn)
			mustExec(t, long, "SET application_name = 'nightly report'; BEGIN; INSERT INTO leasehold.log VALUES ('long')")

			_, err := migrations.UpFiles(t.Context(), next, dsn, migrations.Options{Wait: 300 * time.Millisecond})
			if err == nil || !strings.Contains(err.Error(), "nightly report") {
				t.Errorf("Up = %v, want an error that names the blocker", err)
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var migration errgroup.Group
			migration.Go(func() error {
				_, err := migrations.UpFiles(ctx, next, dsn, migrations.Options{})
				return err
			})
			mustExec(t, writer, "SET lock_timeout = '1s'")
			for range 2 {
				eventually(t, "the migration waits for the table", func() bool {
					return query[bool](t, writer, `SELECT EXISTS (SELECT FROM pg_stat_activity
						WHERE datname = current_database() AND wait_event = 'relation')`)
				})
				mustExec(t, writer, "INSERT INTO leasehold.log VALUES ('short')")
			}
			mustExec(t, long, "COMMIT")
			if err := migration.Wait(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestUpAddsNewColumnsToTheArchiveTables(t *testing.T) {
	t.Parallel()
	dsn := database(t)
	pairs := map[string]string{
		"agent_runs": "archived_runs", "tool_operations": "archived_operations",
		"run_journal": "archived_run_journal", "lease_journal": "archived_lease_journal", "run_events": "archived_run_events",
		"operation_journal": "archived_operation_journal", "operation_desk": "archived_operation_desk",
	}
	sql := "-- +goose Up\n"
	for live := range pairs {
		sql += "ALTER TABLE leasehold." + live + ` ADD COLUMN z text COLLATE "C", ADD COLUMN a int;` + "\n"
	}
	up(t, nextRelease(t, "schema/9999_more.sql", sql), dsn)
	conn := connect(t, dsn)
	const columns = `SELECT string_agg(concat_ws(' ', column_name, data_type, collation_name), ', ' ORDER BY ordinal_position)
		FROM information_schema.columns WHERE table_name = $1`
	for live, archive := range pairs {
		if got, want := query[string](t, conn, columns, archive), query[string](t, conn, columns, live); got != want {
			t.Errorf("%s has %s, want %s", archive, got, want)
		}
	}
}

func TestUpLeavesThePrivilegesOfOtherLogins(t *testing.T) {
	t.Parallel()
	dsn := pgtest.NewOwned(t).DSN("shop", localpg.Superuser) // the only installation of its server
	if _, err := migrations.Up(t.Context(), dsn, migrations.Options{}); err != nil {
		t.Fatal(err)
	}
	conn := connect(t, dsn)
	mustExec(t, conn, "CREATE ROLE other_application LOGIN PASSWORD '"+secret+"'")
	mustExec(t, connect(t, as(t, dsn, "other_application", secret)), "CREATE TEMPORARY TABLE scratch (n int)")
	if !query[bool](t, conn, "SELECT datacl IS NULL FROM pg_database WHERE datname = current_database()") {
		t.Error("the database no longer has its default privileges")
	}
}
