package migrations

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Problem is a function, privilege or setting that the server does not provide.
type Problem struct {
	Subject, Detail, Fix string
	// Warning is true if work goes on despite the problem.
	Warning bool
}

func (p Problem) String() string { return p.Subject + ": " + p.Detail + ". Fix: " + p.Fix }

// Preflight checks the server against what the installed functions need. It also returns the features that were
// disabled at installation. It changes nothing, and it works with any login and on a standby.
func Preflight(ctx context.Context, dsn string) (problems []Problem, without Without, err error) {
	db, err := openReading(dsn)
	if err != nil {
		return nil, without, err
	}
	defer func() { err = errors.Join(withContextError(ctx, err), db.Close()) }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, without, fmt.Errorf("connect: %w", err)
	}
	defer conn.Close()
	if without, _, err = installedWithout(ctx, conn); err != nil {
		return nil, without, err
	}
	err = onSession(ctx, conn, func(ctx context.Context, conn *pgx.Conn) (err error) {
		problems, err = findProblems(ctx, conn, without, false)
		return err
	})
	return problems, without, err
}

// preflight fails with every problem that would stop work, before anything is changed.
func (r run) preflight(ctx context.Context) error {
	return onSession(ctx, r.conn, func(ctx context.Context, conn *pgx.Conn) error {
		problems, err := findProblems(ctx, conn, r.opts.Without, true)
		if err != nil {
			return err
		}
		var failures []error
		for _, p := range problems {
			if p.Warning {
				r.opts.Log.WarnContext(ctx, "server setting needs attention", "problem", p.String())
			} else {
				failures = append(failures, errors.New(p.String()))
			}
		}
		if len(failures) > 0 {
			return fmt.Errorf("the server lacks what Leasehold needs; nothing was changed:\n%w", errors.Join(append(failures, r.tryRoles(ctx, conn))...))
		}
		// Check this before the schema changes, because the running release may not work with the new schema.
		removed, err := installedFunctions(ctx, conn, namesIn(functionStatement, slices.Concat(r.want.functions, r.want.schemaScripts())...))
		if err != nil {
			return err
		}
		return refuseDependents(ctx, conn, removed)
	})
}

// tryRoles reports the privileges that roles.sql finds missing, and rolls it back.
func (r run) tryRoles(ctx context.Context, conn *pgx.Conn) error {
	tx, err := conn.Begin(ctx)
	if err != nil {
		return fmt.Errorf("check privileges: %w", err)
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }()
	if refused, ok := errors.AsType[*pgconn.PgError](runScript(ctx, conn, r.want.roles)); ok && refused.Code == "42501" {
		return errors.New(refused.Message)
	}
	return nil
}

// settingProblemsSQL lists the unsuitable server settings and the missing role memberships. $1 is true if the watchdog
// is enabled. $2 is true if a migration follows; missing memberships are then not reported, because it grants them.
const settingProblemsSQL = `-- name: SettingProblems
SELECT subject, detail, fix, warning FROM (VALUES
  (current_setting('server_version_num')::integer < 150000, 'server_version', 'is ' || current_setting('server_version'),
   'use PostgreSQL 15 or newer', false),
  ($2::boolean AND pg_is_in_recovery(), 'server', 'is a standby', 'connect to the primary', false),
  (NOT pg_is_in_recovery() AND current_setting('default_transaction_read_only')::boolean, 'default_transaction_read_only', 'is on',
   'turn it off for the logins that write', NOT $2),
  (current_setting('server_encoding') <> 'UTF8', 'server_encoding', 'is ' || current_setting('server_encoding') || ', so some text may be refused',
   'create the database with ENCODING ''UTF8''', true),
  (current_setting('default_transaction_isolation') <> 'read committed', 'default_transaction_isolation',
   'is ' || current_setting('default_transaction_isolation') || ', which stops processes that connect through a pooler',
   'run leasehold migrate roles --apply with every --login', true),
  ($1::boolean AND NOT current_setting('track_activities')::boolean, 'track_activities', 'is off, so the watchdog sees no frozen client',
   'turn it on', true)
) AS s(broken, subject, detail, fix, warning) WHERE broken
UNION ALL
SELECT g.name, 'is not granted to leasehold_owner',
  format('GRANT %I TO leasehold_owner; or run leasehold migrate up --repair --without-watchdog', g.name), false
FROM unnest(ARRAY['pg_signal_backend', 'pg_read_all_stats']) AS g(name) JOIN pg_roles o ON o.rolname = 'leasehold_owner'
WHERE $1 AND NOT $2 AND NOT pg_has_role(o.oid, g.name, 'USAGE')`

func findProblems(ctx context.Context, conn *pgx.Conn, w Without, migrating bool) ([]Problem, error) {
	problems, err := collect(ctx, conn, "check server settings", pgx.RowToStructByPos[Problem], settingProblemsSQL, !w.Watchdog, migrating)
	if err != nil {
		return nil, err
	}
	for _, f := range serverFunctions() {
		if slices.Contains(w.names(), f.feature) {
			continue
		}
		p, err := f.check(ctx, conn)
		if err != nil {
			return nil, fmt.Errorf("check function %s: %w", f.name, err)
		}
		if p == nil {
			continue
		}
		if f.feature != "" {
			p.Fix += ", or run leasehold migrate up --without-" + f.feature
		}
		problems = append(problems, *p)
	}
	return problems, nil
}

// serverFunction is a function that managed services are known or likely to restrict.
type serverFunction struct {
	name string
	// call has no lasting effect. It is empty if there is no such call.
	call string
	// feature is what must be disabled to do without the function; "" if it is always needed.
	feature string
}

func serverFunctions() []serverFunction {
	return []serverFunction{
		{"pg_postmaster_start_time", "pg_postmaster_start_time()", ""},
		{"pg_current_xact_id", "", ""},
		{"pg_control_system", "pg_control_system()", "wal"},
		{"pg_current_wal_lsn", "pg_current_wal_lsn()", "wal"},
		{"pg_current_wal_flush_lsn", "pg_current_wal_flush_lsn()", "wal"},
		{"pg_walfile_name", "pg_walfile_name('0/1000028')", "wal"},
		{"pg_last_wal_replay_lsn", "pg_last_wal_replay_lsn()", "wal"},
		{"pg_stat_get_wal_senders", "pg_stat_get_wal_senders()", "wal"},
		{"pg_logical_emit_message", "pg_logical_emit_message(true, 'leasehold', '')", "wal"},
		{"pg_terminate_backend", "", "watchdog"},
	}
}

// functionPrivilegeSQL checks whether leasehold_owner may execute the pg_catalog functions named $1. If that role does
// not exist yet, it checks PUBLIC, whose privileges the role will have.
const functionPrivilegeSQL = `-- name: FunctionPrivilege
SELECT pg_is_in_recovery(), g.name, count(p.oid) > 0,
  coalesce(string_agg(p.oid::regprocedure::text, ', ') FILTER (WHERE NOT has_function_privilege(g.name, p.oid, 'EXECUTE')), '')
FROM (SELECT coalesce(to_regrole('leasehold_owner')::text, 'public')) AS g(name)
LEFT JOIN pg_proc p ON p.proname = $1::text AND p.pronamespace = 'pg_catalog'::regnamespace GROUP BY g.name`

// check returns the problem with the function, or nil. Unless the server is a standby, it also runs f.call, if set,
// because a managed service may have the function in the catalogue and still refuse every call.
func (f serverFunction) check(ctx context.Context, conn *pgx.Conn) (*Problem, error) {
	var (
		standby, exists bool
		grantee, denied string
	)
	if err := conn.QueryRow(ctx, functionPrivilegeSQL, f.name).Scan(&standby, &grantee, &exists, &denied); err != nil {
		return nil, err
	}
	switch {
	case !exists:
		return &Problem{Subject: f.name, Detail: "does not exist", Fix: "use a server that has it"}, nil
	case denied != "":
		return &Problem{Subject: f.name, Detail: "permission denied", Fix: "GRANT EXECUTE ON FUNCTION " + denied + " TO " + grantee}, nil
	case f.call == "" || standby:
		return nil, nil
	}
	// Roll back, because a commit could wait forever for a missing standby.
	_, err := conn.PgConn().Exec(ctx, "BEGIN; SELECT pg_catalog."+f.call+"; ROLLBACK").ReadAll()
	refused, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return nil, err
	}
	if _, err := conn.PgConn().Exec(ctx, "ROLLBACK").ReadAll(); err != nil || refused.Code == "42501" {
		return nil, err // the connected login may not call it, but leasehold_owner may, which is enough
	}
	return &Problem{Subject: f.name, Detail: refused.Message, Fix: "enable it in the service's settings"}, nil
}
