//go:build ci

package migrations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/migrations"
)

func changed(changes []migrations.RoleChange) string {
	list := make([]string, 0, len(changes))
	for _, c := range changes {
		list = append(list, c.Change+" "+c.What)
	}
	return strings.Join(list, "\n")
}

func TestRolesScriptIsIdempotentBeforeAndAfterMigration(t *testing.T) {
	t.Parallel()
	logins := []migrations.Login{{Name: "print_worker", Group: "worker"}, {Name: "print-auditor", Group: "auditor", Password: secret}}
	script, err := migrations.RolesScript(logins)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(script, secret) || strings.Contains(script, "SCRAM-SHA-256$") {
		t.Error("there is a password in it")
	}
	dsn := database(t)
	conn := connect(t, dsn)
	for range 2 { // before the first migration
		mustExec(t, conn, script)
	}
	if _, err := migrations.Up(t.Context(), dsn, migrations.Options{}); err != nil {
		t.Fatal(err)
	}
	mustExec(t, conn, script)
	changes, err := migrations.ApplyRoles(t.Context(), dsn, []migrations.Login{logins[0]})
	if err != nil || len(changes) != 0 {
		t.Errorf("after the script, applying changed: %s, %v", changed(changes), err)
	}
}

func TestRolesScriptRunsOnTwoDatabasesAtOnce(t *testing.T) {
	t.Parallel()
	script, err := migrations.RolesScript(nil)
	if err != nil {
		t.Fatal(err)
	}
	first, second := connect(t, database(t)), connect(t, database(t))
	prefix := first.Config().Database + "_" // the server may have the real roles already
	script = strings.ReplaceAll(script, "leasehold_", prefix)
	pid := second.PgConn().PID()
	for _, missing := range []string{"roles", "a membership"} {
		mustExec(t, first, "BEGIN; "+script)
		done := make(chan error, 1)
		go func() {
			_, err := second.Exec(t.Context(), script)
			done <- err
		}()
		eventually(t, "the second script waits for the first", func() bool {
			return query[bool](t, first, `SELECT pg_backend_pid() = ANY (pg_blocking_pids($1))`, pid)
		})
		mustExec(t, first, "COMMIT")
		if err := <-done; err != nil {
			t.Errorf("both create %s: %v", missing, err)
		}
		mustExec(t, first, "REVOKE pg_signal_backend FROM "+prefix+"owner")
	}
}

func TestApplyRolesReportsChangesAndIsIdempotent(t *testing.T) {
	t.Parallel()
	dsn := migrated(t)
	root := connect(t, dsn)
	logins := []migrations.Login{{Name: "apply_dispatcher", Group: "dispatcher", Password: secret}, {Name: "apply_operator", Group: "operator"}}
	mustExec(t, root, `REVOKE EXECUTE ON FUNCTION leasehold.claim_operations FROM leasehold_dispatcher`)
	changes, err := migrations.ApplyRoles(t.Context(), dsn, logins)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"added role apply_dispatcher that logs in", "added membership of apply_dispatcher in leasehold_dispatcher",
		"added membership of apply_operator in leasehold_operator", "added password of apply_dispatcher",
		`added setting of apply_dispatcher: search_path=""`, "added setting of apply_dispatcher: statement_timeout=30s",
		"added setting of apply_operator: idle_in_transaction_session_timeout=10s", "added EXECUTE on leasehold.claim_operations(",
	} {
		if !strings.Contains(changed(changes), want) {
			t.Errorf("missing %q:\n%s", want, changed(changes))
		}
	}
	if strings.Contains(changed(changes), "apply_operator: statement_timeout") {
		t.Errorf("an operator's long calls are cut short:\n%s", changed(changes))
	}
	logins[0].Password = ""
	if changes, err = migrations.ApplyRoles(t.Context(), dsn, logins); err != nil || len(changes) != 0 {
		t.Errorf("the second time: %s, %v", changed(changes), err)
	}

	// The login needs its password and has only its group's privileges.
	if _, err := pgx.Connect(t.Context(), as(t, dsn, "apply_dispatcher", "another password")); err == nil {
		t.Error("another password was let in")
	}
	conn := connect(t, as(t, dsn, "apply_dispatcher", secret))
	if got := query[string](t, conn, `SELECT leasehold.gate_state() || current_setting('search_path') || current_setting('statement_timeout')
	  || current_setting('lock_timeout') || current_setting('idle_in_transaction_session_timeout')`); got != `open""30s10s10s` {
		t.Errorf("the session has %s", got)
	}
	for _, sql := range []string{`SELECT FROM leasehold.agent_runs`, `SELECT leasehold.set_gate('closed', 'x', 'y')`, `SET ROLE leasehold_owner`} {
		if _, err := conn.Exec(t.Context(), sql); err == nil || !strings.Contains(err.Error(), "42501") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	if stored := query[string](t, root, `SELECT rolpassword FROM pg_authid WHERE rolname = 'apply_dispatcher'`); !strings.HasPrefix(stored, "SCRAM-SHA-256$4096:") {
		t.Errorf("stored: %s", stored)
	}
}

func TestApplyRolesNamesMissingPrivileges(t *testing.T) {
	t.Parallel()
	dsn := migrated(t)
	root := connect(t, dsn)
	mustExec(t, root, `CREATE ROLE lacking LOGIN PASSWORD '`+secret+`'`)
	mustExec(t, root, fmt.Sprintf(`GRANT CONNECT ON DATABASE %s TO lacking`, root.Config().Database))
	logins := []migrations.Login{{Name: "lacking_worker", Group: "worker"}}
	apply := func() ([]migrations.RoleChange, error) {
		return migrations.ApplyRoles(t.Context(), as(t, dsn, "lacking", secret), logins)
	}
	_, err := apply()
	for _, want := range []string{"this login lacks", "CREATEROLE", "ADMIN OPTION on leasehold_worker", "membership in leasehold_owner", "ownership of database "} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("missing %q: %v", want, err)
		}
	}
	if query[bool](t, root, `SELECT EXISTS (SELECT FROM pg_roles WHERE rolname = 'lacking_worker')`) {
		t.Error("something was changed all the same")
	}
	// The privileges named in the error are sufficient.
	mustExec(t, root, `ALTER ROLE lacking CREATEROLE`)
	mustExec(t, root, `GRANT leasehold_worker, leasehold_owner TO lacking WITH ADMIN OPTION`)
	mustExec(t, root, fmt.Sprintf(`ALTER DATABASE %s OWNER TO lacking`, root.Config().Database))
	if changes, err := apply(); err != nil || !strings.Contains(changed(changes), "added role lacking_worker") {
		t.Errorf("with all of that: %s, %v", changed(changes), err)
	}
}

func TestApplyRolesRejectsOverprivilegedAndInvalidLogins(t *testing.T) {
	t.Parallel()
	dsn := migrated(t)
	root := connect(t, dsn)
	for _, sql := range []string{
		`CREATE ROLE more_super LOGIN SUPERUSER`, `CREATE ROLE more_maker LOGIN CREATEROLE`,
		`CREATE ROLE more_operator LOGIN IN ROLE leasehold_operator`, `CREATE ROLE more_owner LOGIN IN ROLE leasehold_owner`,
		`CREATE ROLE more_crew IN ROLE leasehold_reconciler`, `CREATE ROLE more_nested LOGIN IN ROLE more_crew`,
	} {
		mustExec(t, root, sql)
	}
	for login, why := range map[migrations.Login]string{
		{Name: "more_super", Group: "worker"}:                          "may do more than log in",
		{Name: "more_maker", Group: "worker"}:                          "may do more than log in",
		{Name: "more_operator", Group: "worker"}:                       "member of another role",
		{Name: "more_owner", Group: "worker"}:                          "member of another role",
		{Name: "more_nested", Group: "worker"}:                         "member of another role",
		{Name: "leasehold_worker", Group: "worker"}:                    "reserved for a group role",
		{Name: "leasehold_owner", Group: "worker"}:                     "reserved for a group role",
		{Name: "pg_worker", Group: "worker"}:                           "reserved by PostgreSQL",
		{Name: `x"; DROP TABLE y; --`, Group: "worker"}:                "a name must have up to 63",
		{Name: "", Group: "worker"}:                                    "a name must have up to 63",
		{Name: strings.Repeat("x", 64), Group: "worker"}:               "a name must have up to 63",
		{Name: "app", Group: "owner"}:                                  `unknown role "owner"`,
		{Name: "app", Group: "worker", Password: "short"}:              "12 to 256 characters",
		{Name: "app", Group: "worker", Password: "pässwörter-sind-da"}: "ASCII",
	} {
		if _, err := migrations.ApplyRoles(t.Context(), dsn, []migrations.Login{login}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s as %s: %v", login.Name, login.Group, err)
		}
	}
	twice := []migrations.Login{{Name: "app", Group: "worker"}, {Name: "app", Group: "operator"}}
	if _, err := migrations.RolesScript(twice); err == nil || !strings.Contains(err.Error(), "given twice") {
		t.Errorf("one login of two roles: %v", err)
	}
	if names := query[[]string](t, root, `SELECT array_agg(rolname::text) FROM pg_roles`); slices.Contains(names, "app") {
		t.Error("a refused login was made")
	}
}
