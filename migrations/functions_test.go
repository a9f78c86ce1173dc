package migrations_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/migrations"
)

// installedSQL lists the functions and triggers of all schemas but PostgreSQL's own.
const installedSQL = `SELECT coalesce(string_agg(name, ' ' ORDER BY name COLLATE "C"), '') FROM (
  SELECT replace(oid::regprocedure::text, 'leasehold.', '') FROM pg_proc WHERE pronamespace::regnamespace::text IN ('leasehold', 'public')
  UNION ALL SELECT tgname::text FROM pg_trigger WHERE NOT tgisinternal) AS o(name)`

func function(head, body string) string {
	return "CREATE OR REPLACE FUNCTION leasehold." + head + " LANGUAGE sql AS '" + body + "';\n"
}

func triggerFunction(name string) string {
	return "CREATE OR REPLACE FUNCTION " + name + "() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';\n"
}

func trigger(name, when, executes string) string {
	return "CREATE OR REPLACE TRIGGER " + name + " BEFORE INSERT ON leasehold.log FOR EACH ROW " + when + " EXECUTE FUNCTION " + executes + "();\n"
}

func constraintTrigger(executes string) string {
	return `DO $$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgname = 'at_commit') THEN
    CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON leasehold.log FOR EACH ROW EXECUTE FUNCTION ` + executes + `();
  END IF;
END $$;
`
}

func TestUpLeavesExactlyTheReleasesFunctionsAndTriggers(t *testing.T) {
	t.Parallel()
	guard := triggerFunction("leasehold.guard")
	for _, test := range []struct{ name, before, after, want string }{
		{"removed function", function("f() RETURNS int", "SELECT 1"), "", "answer()"},
		{
			"new parameter",
			function("f(a int) RETURNS int", "SELECT a"),
			function("f(a int, b int DEFAULT 0) RETURNS int", "SELECT a") + "GRANT EXECUTE ON FUNCTION leasehold.f TO\n  pg_monitor;\n",
			"answer() f(integer,integer)",
		},
		{
			"other results and parameter names",
			function("e() RETURNS int", "SELECT 1") + function("f() RETURNS int", "SELECT 1") + function("g(a int) RETURNS int", "SELECT a"),
			function("e() RETURNS int", "SELECT 1") + "SELECT 1;\n" + function("f() RETURNS text", "SELECT 1") + function("g(b int) RETURNS int", "SELECT b"),
			"answer() e() f() g(integer)",
		},
		{"removed trigger", guard + trigger("one", "", "leasehold.guard") + trigger("two", "", "leasehold.guard"), guard + trigger("two", "", "leasehold.guard"), "answer() guard() two"},
		{
			"renamed trigger function",
			guard + trigger("one", "", "leasehold.guard") + constraintTrigger("leasehold.guard"),
			triggerFunction("leasehold.keep") + trigger("one", "", "leasehold.keep") + constraintTrigger("leasehold.keep"),
			"answer() at_commit keep() one",
		},
		{
			"changed function in a trigger's condition",
			guard + function("f(a text) RETURNS boolean", "SELECT true") + trigger("one", "WHEN (leasehold.f(new.what))", "leasehold.guard"),
			guard + function("f(b text) RETURNS boolean", "SELECT true") + trigger("one", "WHEN (leasehold.f(new.what))", "leasehold.guard"),
			"answer() f(text) guard() one",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dsn := database(t)
			up(t, files(map[string]string{"functions/b.sql": test.before}), dsn)
			up(t, files(map[string]string{"functions/b.sql": test.after}), dsn)
			if got := query[string](t, connect(t, dsn), installedSQL); got != test.want {
				t.Errorf("installed %q, want %q", got, test.want)
			}
		})
	}
}

func TestUpReportsAnInvalidDefinitionAndKeepsTheFunction(t *testing.T) {
	t.Parallel()
	dsn := database(t)
	up(t, files(nil), dsn)
	invalid := files(map[string]string{"functions/a_answer.sql": function("answer(a int DEFAULT 1, b int) RETURNS int", "SELECT 1")})
	if _, err := migrations.UpFiles(t.Context(), invalid, dsn, migrations.Options{}); err == nil || !strings.Contains(err.Error(), "42P13") {
		t.Errorf("Up = %v, want the error of the definition", err)
	}
	if got := query[int](t, connect(t, dsn), "SELECT leasehold.answer()"); got != 42 {
		t.Errorf("function says %d", got)
	}
}

func TestUpSparesTheObjectsOfUsersAndSchemaFiles(t *testing.T) {
	t.Parallel()
	dsn := database(t)
	conn := connect(t, dsn)
	release := map[string]string{
		"schema/0002_more.sql": "-- +goose Up\n" + function("one() RETURNS int", "SELECT 1") + triggerFunction("leasehold.stamp") +
			trigger("stamped", "", "leasehold.stamp") + "ALTER TABLE leasehold.log ADD n int DEFAULT leasehold.one();",
		"functions/b.sql": function("task_result(id text) RETURNS int", "SELECT 1") + function("z() RETURNS int", "SELECT 1"),
	}
	up(t, files(release), dsn)
	mustExec(t, conn, function("mine() RETURNS int", "SELECT 1")+triggerFunction("public.audit")+trigger("audited", "", "public.audit")+
		"CREATE VIEW results AS SELECT leasehold.task_result('a')")
	release["functions/b.sql"] = function("task_result(id text) RETURNS int", "SELECT 2") + function("z() RETURNS text", "SELECT 1")
	up(t, files(release), dsn)
	if got, want := query[string](t, conn, installedSQL), "answer() audit() audited mine() one() stamp() stamped task_result(text) z()"; got != want {
		t.Errorf("installed %q, want %q", got, want)
	}
	if got := query[int](t, conn, "SELECT * FROM results"); got != 2 {
		t.Errorf("the view says %d", got)
	}
}

func TestUpNamesAUsersObjectThatNeedsARemovedFunction(t *testing.T) {
	t.Parallel()
	dsn := database(t)
	conn := connect(t, dsn)
	up(t, files(map[string]string{"functions/b.sql": function("f() RETURNS int", "SELECT 1")}), dsn)
	mustExec(t, conn, "CREATE VIEW report AS SELECT leasehold.f(); CREATE TABLE own (n int DEFAULT leasehold.f())")
	for name, next := range map[string]map[string]string{
		"removed": {"schema/0002_more.sql": "-- +goose Up\nCREATE TABLE leasehold.more ();"},
		"changed": {"functions/b.sql": function("f() RETURNS text", "SELECT 1")},
	} {
		_, err := migrations.UpFiles(t.Context(), files(next), dsn, migrations.Options{})
		if !errors.Is(err, migrations.ErrDependents) || !strings.Contains(err.Error(), "view public.report uses leasehold.f()") ||
			!strings.Contains(err.Error(), "table public.own") {
			t.Errorf("%s: Up = %v, want an error that names the view and the table", name, err)
		}
	}
	if query[bool](t, conn, "SELECT to_regclass('leasehold.more') IS NOT NULL FROM report") {
		t.Error("the schema was changed")
	}
}

func TestUpResetsTheGroupsGrantsAndKeepsThoseOfUsers(t *testing.T) {
	t.Parallel()
	migrated(t) // creates the group roles
	dsn := database(t)
	conn := connect(t, dsn)
	private := "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;\n" + function("f() RETURNS int", "SELECT 1")
	up(t, files(map[string]string{
		"functions/b.sql": private + function("submit_task(a int) RETURNS int", "SELECT 1") + "GRANT EXECUTE ON FUNCTION leasehold.f TO leasehold_worker;\n",
	}), dsn)
	mustExec(t, conn, "CREATE ROLE grantee; GRANT EXECUTE ON FUNCTION leasehold.f, leasehold.submit_task TO grantee")
	up(t, files(map[string]string{"functions/b.sql": private + function("submit_task(a int, b int DEFAULT 0) RETURNS int", "SELECT 1")}), dsn)
	const may = "SELECT has_function_privilege($1::text, $2::text, 'EXECUTE')"
	if query[bool](t, conn, may, "leasehold_worker", "leasehold.f()") {
		t.Error("the worker keeps a grant that the release lacks")
	}
	for _, f := range []string{"leasehold.f()", "leasehold.submit_task(int, int)"} {
		if !query[bool](t, conn, may, "grantee", f) {
			t.Errorf("the user's grant on %s is lost", f)
		}
	}
}
