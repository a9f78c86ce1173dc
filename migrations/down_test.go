package migrations_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/pressly/goose/v3"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
)

// previousRelease returns the previous release's schema files, with one function in place of its own. It also returns the
// schema files that follow.
func previousRelease(t *testing.T) (previous migrations.Release, later map[string]string) {
	t.Helper()
	names, err := fs.Glob(migrations.Embedded(), "schema/*.sql")
	if err != nil {
		t.Fatal(err)
	}
	earlier, later := map[string]string{}, map[string]string{}
	for _, name := range append(names, "roles.sql") {
		content, err := fs.ReadFile(migrations.Embedded(), name)
		if err != nil {
			t.Fatal(err)
		}
		if number, _ := goose.NumericComponent(name); number > migrations.PreviousSchema { // roles.sql has no number
			later[name] = string(content)
		} else {
			earlier[name] = string(content)
		}
	}
	all := files(earlier)
	delete(all, "schema/0001_create_log.sql")
	return migrations.Release{Files: all, Protocol: migrations.Protocol - 1, Minimum: 1}, later
}

func TestEverySchemaFileAfterThePreviousReleaseHasADownSection(t *testing.T) {
	t.Parallel()
	_, later := previousRelease(t)
	for name, sql := range later {
		if !strings.Contains(sql, "\n-- +goose Down\n") {
			t.Errorf("migrations/%s has no line \"-- +goose Down\"", name)
		}
	}
}

// tablesOf describes the tables with their privileges. It ignores the order of columns, which a Down section cannot restore.
func tablesOf(t *testing.T, conn *pgx.Conn) map[string][]string {
	t.Helper()
	tables := query[map[string][]string](t, conn, catalogueSQL)
	tables["(grants)"] = query[[]string](t, conn, `SELECT array_agg(table_name || ' ' || privilege_type || ' ' || grantee)
		FROM information_schema.table_privileges WHERE table_schema = 'leasehold'`)
	for lines := range maps.Values(tables) {
		slices.Sort(lines)
	}
	return tables
}

func TestDownAndUpRoundTripForAnOrdinaryMigrator(t *testing.T) {
	t.Parallel()
	server, err := pgtest.StartServer(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	admin := connect(t, server.DSN("postgres", localpg.Superuser))
	// Without the watchdog, the migrator cannot read the details of other sessions.
	mustExec(t, admin, "CREATE ROLE migrator LOGIN CREATEROLE PASSWORD '"+server.Password()+"'")
	mustExec(t, admin, "CREATE DATABASE hosted OWNER migrator")
	dsn, conn := server.DSN("hosted", "migrator"), connect(t, server.DSN("hosted", localpg.Superuser))
	without := migrations.Without{Watchdog: true, WAL: true}
	previous, _ := previousRelease(t)
	if _, err := migrations.UpFiles(t.Context(), previous.Files, dsn, migrations.Options{Without: without}); err != nil {
		t.Fatal(err)
	}
	before := tablesOf(t, conn)
	upgrade := func() {
		t.Helper()
		if report, err := migrations.Up(t.Context(), dsn, migrations.Options{Detect: true}); err != nil || !report.Functions {
			t.Fatalf("Up = %+v, %v", report, err)
		}
	}
	upgrade()
	tables, installed := tablesOf(t, conn), query[string](t, conn, installedSQL)
	mustExec(t, conn, `INSERT INTO leasehold.schedules (name, schedule_id, cron, time_zone, overlap, catch_up, tenant_id, workflow, queue, input,
		priority, max_attempts, deadline_ms, delay_ms, task_digest, handled_until, due_at, created_at, authors, keeps_owner, jitter_ms, offset_ms)
		VALUES ('s', gen_random_uuid(), '@daily', 'UTC', 'allow', 'none', 'default', 'w', 'default', 'null',
		0, 1, 0, 0, 'd', '2030-01-01Z', '2030-01-02 00:00:05Z', now(), 'shop', true, 9000, 5000)`)
	mustExec(t, conn, "CREATE VIEW results AS SELECT * FROM leasehold.task_result('a')")

	mustExec(t, admin, "CREATE ROLE embedded LOGIN IN ROLE leasehold_worker PASSWORD '"+server.Password()+"'")
	worker := connect(t, server.DSN("hosted", "embedded"))
	if _, err := migrations.Down(t.Context(), dsn, migrations.Options{}); !errors.Is(err, migrations.ErrInUse) || !strings.Contains(err.Error(), "as embedded") {
		t.Fatalf("Down = %v, want an error that names the worker's login", err)
	}
	if err := worker.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	if done, err := migrations.Down(t.Context(), dsn, migrations.Options{}); err != nil || !done.Changed || done.To != migrations.PreviousSchema {
		t.Fatalf("Down = %+v, %v", done, err)
	}
	mustExec(t, conn, "DROP VIEW results")
	if diff := cmp.Diff(before, tablesOf(t, conn)); diff != "" {
		t.Errorf("a Down section is incomplete (-previous release +after Down):\n%s", diff)
	}
	if !query[bool](t, conn, `SELECT authors = 'shop' AND due_at = '2030-01-02Z' FROM leasehold.schedules`) {
		t.Error("after Down, the schedule has lost its owner or is not due at its tick")
	}
	const left = `SELECT string_agg(proname, ' ' ORDER BY proname) FROM pg_proc WHERE pronamespace = 'leasehold'::regnamespace`
	if got := query[string](t, conn, left); got != "disabled_features signal_task submit_task task_result" {
		t.Errorf("functions after Down: %s", got)
	}
	if state, err := previous.Status(t.Context(), dsn); err != nil || state.Newer() || !errors.Is(state.Serves(), migrations.ErrSchemaOld) {
		t.Errorf("the previous release sees %+v, %v", state, err)
	}

	mustExec(t, admin, "GRANT pg_signal_backend, pg_read_all_stats TO migrator WITH ADMIN OPTION")
	upgrade()
	if diff := cmp.Diff(tables, tablesOf(t, conn)); diff != "" || query[string](t, conn, installedSQL) != installed {
		t.Errorf("the second upgrade leaves other functions or tables (-first +second):\n%s", diff)
	}
	if _, got, err := migrations.Preflight(t.Context(), dsn); err != nil || got != without {
		t.Errorf("disabled features: %+v, %v", got, err)
	}
}

// twoReleases installs a small release and its successor, whose newest schema file has lastDown as its Down section.
func twoReleases(t *testing.T, lastDown string) (first, second migrations.Release, dsn string) {
	t.Helper()
	all := map[string]string{
		"schema/0002_runs.sql": "-- +goose Up\nCREATE TABLE leasehold.agent_runs (run_id int, task_id text, finished_at timestamptz, journal_format int);\n" +
			"CREATE TABLE leasehold.archived_runs ();\n" +
			"-- +goose Down\nDROP TABLE leasehold.agent_runs, leasehold.archived_runs;",
	}
	first = migrations.Release{Files: files(all), Protocol: 1, Minimum: 1}
	all["schema/0003_type.sql"] = "-- +goose Up\nCREATE TYPE leasehold.pair AS (a int);\n-- +goose Down\nDROP TYPE leasehold.pair;"
	all["schema/0004_pairs.sql"] = "-- +goose NO TRANSACTION\n-- +goose Up\nCREATE TABLE leasehold.pairs (p leasehold.pair);\n-- +goose Down\n" + lastDown
	all["functions/b.sql"] = function("f(p leasehold.pair) RETURNS int", "SELECT 1") + triggerFunction("leasehold.guard") + trigger("one", "", "leasehold.guard")
	second = migrations.Release{Files: files(all), Protocol: 2, Minimum: 2, Previous: 2}
	dsn = database(t)
	if _, err := second.Up(t.Context(), dsn); err != nil {
		t.Fatal(err)
	}
	return first, second, dsn
}

const dropPairs = "DROP TABLE leasehold.pairs;"

func requireCurrent(t *testing.T, release migrations.Release, dsn, installed string) {
	t.Helper()
	if state, err := release.Status(t.Context(), dsn); err != nil || !state.Current() {
		t.Errorf("state: %+v, %v", state, err)
	}
	if got := query[string](t, connect(t, dsn), installedSQL); got != installed {
		t.Errorf("installed %q, want %q", got, installed)
	}
}

const ofSecondRelease = "answer() f(pair) guard() one"

func TestDownNeverGoesFurtherBackThanThePreviousRelease(t *testing.T) {
	t.Parallel()
	first, second, dsn := twoReleases(t, dropPairs)
	if _, err := first.Down(t.Context(), dsn); !errors.Is(err, migrations.ErrProgramOld) {
		t.Errorf("Down of the earlier release = %v", err)
	}
	expect := func(want migrations.Reversal) {
		t.Helper()
		if got, err := second.Down(t.Context(), dsn); err != nil || !cmp.Equal(got, want) {
			t.Fatalf("Down = %+v, %v, want %+v", got, err, want)
		}
	}
	expect(migrations.Reversal{From: 4, To: 2, Reverted: []string{"0004_pairs.sql", "0003_type.sql"}, Changed: true})
	expect(migrations.Reversal{From: 2, To: 2})
	if _, err := first.Up(t.Context(), dsn); err != nil {
		t.Fatal(err)
	}
	expect(migrations.Reversal{From: 2, To: 2})
	requireCurrent(t, first, dsn, "answer()")
}

func TestDownRefusesAndChangesNothing(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, sql, down string
		want            error
		lists           string
	}{
		{"connected process", "SET application_name = 'leasehold console v1'", dropPairs, migrations.ErrInUse, `"leasehold console v1" as postgres (pid `},
		{
			"live runs of a later format",
			"INSERT INTO leasehold.agent_runs SELECT n, 'order-' || n, CASE n WHEN 1 THEN now() END, CASE n WHEN 2 THEN 6 ELSE 7 END FROM generate_series(1, 105) n",
			dropPairs, migrations.ErrWouldLoseWork, "run 102 of task order-102 has journal format 7\n  and 3 more",
		},
		{"refusal of a Down section", "SELECT", dropPairs + "DO $$ BEGIN RAISE 'pair 7 is open'; END $$;", migrations.ErrWouldLoseWork, "pair 7 is open"},
		{"view on a private function", "CREATE VIEW report AS SELECT leasehold.answer()", dropPairs, migrations.ErrDependents, "view public.report"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			_, second, dsn := twoReleases(t, test.down)
			conn := connect(t, dsn)
			mustExec(t, conn, test.sql)
			if _, err := second.Down(t.Context(), dsn); !errors.Is(err, test.want) || !strings.Contains(fmt.Sprint(err), test.lists) {
				t.Errorf("Down = %v, want %q", err, test.lists)
			}
			requireCurrent(t, second, dsn, ofSecondRelease)
			mustExec(t, conn, "TABLE leasehold.pairs")
		})
	}
}

func TestInterruptedDownChangesNothing(t *testing.T) {
	t.Parallel()
	_, second, dsn := twoReleases(t, dropPairs+"SELECT pg_sleep(60);")
	conn := connect(t, dsn)
	var down errgroup.Group
	down.Go(func() error {
		_, err := second.Down(t.Context(), dsn)
		return err
	})
	eventually(t, "the Down section sleeps", func() bool {
		return query[int](t, conn, `SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'PgSleep'`) == 1
	})
	if down.Wait() == nil {
		t.Error("Down reports success")
	}
	noLockLeft(t, conn)
	requireCurrent(t, second, dsn, ofSecondRelease)
	mustExec(t, conn, "TABLE leasehold.pairs")
}
