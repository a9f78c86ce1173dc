package migrations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Writer is a role that can write Leasehold's tables directly, bypassing the functions and their
// lease checks. Only the owner and the migrator should be able to.
type Writer struct {
	Role  string `json:"role"`
	Login bool   `json:"login"`
	// Via is the grantee of the privilege: Role itself, a role that it belongs to, or PUBLIC.
	Via        string   `json:"via"`
	Privileges []string `json:"privileges"`
	Tables     []string `json:"tables"`
	// Migrator is true for the caller's own login, which needs write access to migrate. Other
	// programs must not share that login.
	Migrator bool `json:"migrator"`
}

// Session is a connected client of the database.
type Session struct {
	PID         int       `json:"pid"`
	Role        string    `json:"role"`
	Application string    `json:"application"` // application_name; Leasehold's includes its version
	Address     string    `json:"address"`
	State       string    `json:"state"`
	Since       time.Time `json:"since"`
	// As classifies the session's role. It is one of Leasehold's application roles, "writer" (can
	// write tables directly), "superuser", or "" for any other role.
	As string `json:"as"`
}

func (s Session) String() string {
	return fmt.Sprintf("pid %d (role %s, %q from %s, since %s)", s.PID, s.Role, s.Application, s.Address, s.Since.UTC().Format(time.RFC3339))
}

// Inventory lists a database's direct writers and connected clients.
type Inventory struct {
	Writers  []Writer  `json:"writers"`
	Sessions []Session `json:"sessions"`
}

// ErrOldWriters means that a role or session can still write Leasehold's tables directly. It
// matches protocol.ErrConflict.
var ErrOldWriters error = conflictError("tables can still be written directly")

// directWriters is a CTE of the roles that can write Leasehold's tables directly. It follows memberships transitively,
// because a member can SET ROLE. The database's owner is not exempt, because old programs often log in as that role.
// The CTE excludes superusers, whose access cannot be revoked; their sessions are checked instead.
const directWriters = `
  WITH RECURSIVE kept AS (
    SELECT c.oid, c.relname::text AS name, c.relacl, c.relowner
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE n.nspname = 'leasehold' AND c.relkind IN ('r','p')
  ), granted AS (
    SELECT a.grantee, k.name, a.privilege_type AS privilege FROM kept k CROSS JOIN aclexplode(k.relacl) a WHERE a.grantee <> k.relowner
    UNION
    SELECT a.grantee, k.name, a.privilege_type
    FROM kept k JOIN pg_attribute t ON t.attrelid = k.oid CROSS JOIN aclexplode(t.attacl) a WHERE a.grantee <> k.relowner
    UNION
    SELECT k.relowner, k.name, p.privilege FROM kept k CROSS JOIN unnest(ARRAY['INSERT','UPDATE','DELETE','TRUNCATE']) AS p(privilege)
    UNION
    SELECT r.oid, k.name, p.privilege FROM kept k CROSS JOIN pg_roles r CROSS JOIN unnest(ARRAY['INSERT','UPDATE','DELETE']) AS p(privilege)
    WHERE r.rolname = 'pg_write_all_data'
  ), reach(role, acts_as) AS (
    SELECT r.oid, r.oid FROM pg_roles r
    UNION
    SELECT reach.role, m.roleid FROM reach JOIN pg_auth_members m ON m.member = reach.acts_as
  ), writers AS (
    SELECT r.oid, r.rolname::text AS role, r.rolcanlogin AS login, CASE g.grantee WHEN 0 THEN 'PUBLIC' ELSE g.grantee::regrole::text END AS via,
      array_agg(DISTINCT g.privilege ORDER BY g.privilege) AS privileges, array_agg(DISTINCT g.name ORDER BY g.name) AS tables
    FROM granted g JOIN reach ON reach.acts_as = g.grantee OR g.grantee = 0 JOIN pg_roles r ON r.oid = reach.role
    WHERE g.privilege IN ('INSERT','UPDATE','DELETE','TRUNCATE') AND NOT r.rolsuper
      AND NOT r.rolname IN ('leasehold_owner','pg_write_all_data') AND (reach.acts_as = r.oid OR g.grantee <> 0)
    GROUP BY 1, 2, 3, g.grantee
  )`

const writersSQL = `-- name: DirectWriters
` + directWriters + `
SELECT role, login, via, privileges, tables, role = session_user::text FROM writers ORDER BY role, via`

// Roles in $1 count as writers too, so that sessions from before a revocation are still found.
const writingSessionsSQL = `-- name: ClientSessions
` + directWriters + `
SELECT a.pid, coalesce(a.usename, '')::text, coalesce(a.application_name, ''), coalesce(host(a.client_addr), 'local'), coalesce(a.state, ''),
  coalesce(a.backend_start, 'epoch'),
  CASE WHEN EXISTS (SELECT FROM writers w WHERE w.oid = a.usesysid) OR a.usename = ANY ($1) THEN 'writer'
       WHEN r.rolsuper THEN 'superuser'
       ELSE coalesce((SELECT min(substr(g.rolname, 11)) FROM pg_roles g JOIN reach ON reach.acts_as = g.oid
                      WHERE reach.role = a.usesysid AND starts_with(g.rolname, 'leasehold_') AND g.rolname <> 'leasehold_owner'), '') END
FROM pg_stat_activity a LEFT JOIN pg_roles r ON r.oid = a.usesysid
WHERE a.datname = current_database() AND a.backend_type = 'client backend' AND a.pid <> pg_backend_pid()
ORDER BY a.backend_start, a.pid`

// ReadInventory lists the direct writers and the connected clients. It changes nothing and takes no
// lock. Only superusers and members of leasehold_owner see all details of other roles' sessions.
func ReadInventory(ctx context.Context, dsn string) (Inventory, error) {
	conn, err := connectMigrator(ctx, dsn)
	if err != nil {
		return Inventory{}, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	var list Inventory
	if list.Writers, err = writers(ctx, conn); err != nil {
		return Inventory{}, err
	}
	if list.Sessions, err = sessions(ctx, conn, []string{}); err != nil {
		return Inventory{}, err
	}
	return list, nil
}

func connectMigrator(ctx context.Context, dsn string) (*pgx.Conn, error) {
	conn, err := dbconn.Connect(ctx, dsn)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	if err := prepareSession(ctx, conn, ""); err != nil {
		return nil, errors.Join(err, conn.Close(context.WithoutCancel(ctx)))
	}
	return conn, nil
}

func writers(ctx context.Context, conn *pgx.Conn) ([]Writer, error) {
	return collect(ctx, conn, "list roles with write access", pgx.RowToStructByPos[Writer], writersSQL)
}

// sessions lists the connected clients. Sessions of the roles in also count as writers.
func sessions(ctx context.Context, conn *pgx.Conn, also []string) ([]Session, error) {
	return collect(ctx, conn, "list sessions", pgx.RowToStructByPos[Session], writingSessionsSQL, also)
}

// EnforceOptions configures [Enforce].
type EnforceOptions struct {
	// Drain is how long to wait for the sessions of direct writers to end. With zero, Enforce fails
	// immediately if there is one.
	Drain time.Duration
	// DryRun returns the statements without running them.
	DryRun bool
	// Except lists the application names of sessions to ignore. Monitoring and backup tools often
	// log in as a superuser but do not write.
	Except        []string
	Actor, Reason string
}

// Enforced holds the REVOKE statements of [Enforce].
type Enforced struct {
	Statements []string `json:"statements"`
	DryRun     bool     `json:"dry_run"`
}

// drainPollInterval is how often [Enforce] checks for sessions of direct writers.
const drainPollInterval = 200 * time.Millisecond

// Enforce makes the SQL functions the only way to write Leasehold's tables. It waits until no
// direct writer is connected, then revokes all write privileges and writes an audit entry in one
// transaction. It then checks the sessions again, because one that connected in between may still
// be running a statement, though it cannot start another. Enforce is idempotent.
//
// Superusers and the migrator (the login of dsn) keep their access. They must have no other
// session, apart from those in [EnforceOptions.Except].
//
// The error wraps [ErrOldWriters] if a direct writer is connected, or if a role has write access
// that cannot be revoked here (membership in pg_write_all_data). Nothing is revoked if either is
// found before the commit.
func Enforce(ctx context.Context, dsn string, o EnforceOptions) (Enforced, error) {
	if o.Actor == "" || o.Reason == "" {
		return Enforced{}, fmt.Errorf("%w: actor and reason must be given", protocol.ErrInvalid)
	}
	if slices.Contains(o.Except, "") {
		return Enforced{}, fmt.Errorf("%w: an excepted application name must not be empty", protocol.ErrInvalid)
	}
	conn, err := connectMigrator(ctx, dsn)
	if err != nil {
		return Enforced{}, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	list, err := revocableWriters(ctx, conn)
	if err != nil {
		return Enforced{}, err
	}
	done := Enforced{DryRun: o.DryRun, Statements: revocations(list)}
	if o.DryRun {
		return done, nil
	}
	roles := make([]string, 0, len(list))
	for _, w := range list {
		roles = append(roles, w.Role)
	}
	deadline := time.Now().Add(o.Drain)
	if err := waitForDrain(ctx, conn, roles, o.Except, deadline); err != nil {
		return Enforced{}, err
	}
	if err := revoke(ctx, conn, done.Statements, o); err != nil {
		return Enforced{}, err
	}
	if err := waitForDrain(ctx, conn, roles, o.Except, deadline); err != nil {
		return done, fmt.Errorf("write access was revoked, but a running statement may still commit: %w", err)
	}
	return done, nil
}

// revocableWriters returns all direct writers except the migrator.
func revocableWriters(ctx context.Context, conn *pgx.Conn) ([]Writer, error) {
	list, err := writers(ctx, conn)
	return slices.DeleteFunc(list, func(w Writer) bool { return w.Migrator }), err
}

// waitForDrain waits until no session belongs to a superuser, a direct writer or a role named in roles. It ignores
// sessions whose application name is in except. If a session remains after deadline, the error wraps [ErrOldWriters].
func waitForDrain(ctx context.Context, conn *pgx.Conn, roles, except []string, deadline time.Time) error {
	for {
		all, err := sessions(ctx, conn, roles)
		if err != nil {
			return err
		}
		var alive []string
		for _, s := range all {
			if (s.As == "writer" || s.As == "superuser") && !slices.Contains(except, s.Application) {
				alive = append(alive, s.String())
			}
		}
		if len(alive) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w by %s: stop these sessions and try again", ErrOldWriters, strings.Join(alive, ", "))
		}
		if !loops.Sleep(ctx, drainPollInterval) {
			return fmt.Errorf("wait for the old writers: %w", ctx.Err())
		}
	}
}

// revocations returns the statements that revoke the write access in list. Revoking a table
// privilege also revokes it on the table's columns.
func revocations(list []Writer) []string {
	statements := []string{}
	for _, w := range list {
		var sql string
		switch w.Via {
		case "leasehold_owner":
			// CASCADE also revokes the grants that the role made through this membership.
			sql = "REVOKE leasehold_owner FROM " + quoted(w.Role) + " CASCADE"
		case "pg_write_all_data":
			continue // applies to every database on the server, so leave it to the administrator
		default:
			via := "PUBLIC"
			if w.Via != via {
				via = quoted(w.Via)
			}
			tables := make([]string, len(w.Tables))
			for i, t := range w.Tables {
				tables[i] = "leasehold." + quoted(t)
			}
			sql = fmt.Sprintf("REVOKE INSERT, UPDATE, DELETE, TRUNCATE ON %s FROM %s CASCADE", strings.Join(tables, ", "), via)
		}
		if !slices.Contains(statements, sql) {
			statements = append(statements, sql)
		}
	}
	return statements
}

// quoted quotes a role or table name, unless regrole has already quoted it.
func quoted(name string) string {
	if strings.HasPrefix(name, `"`) {
		return name
	}
	return pgx.Identifier{name}.Sanitize()
}

const auditEnforceSQL = `-- name: AuditEnforce
SELECT leasehold.write_audit($1, 'enforce', NULL, NULL, NULL, $2, jsonb_build_object('revoked', $3::text[], 'except', $4::text[]))`

func revoke(ctx context.Context, conn *pgx.Conn, statements []string, o EnforceOptions) error {
	if len(statements) == 0 {
		return checkNoWriters(ctx, conn)
	}
	tx, err := conn.Begin(ctx)
	if err != nil {
		return fmt.Errorf("enforce: %w", err)
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }()
	for _, sql := range statements {
		if _, err := tx.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, explainDenied(err))
		}
	}
	if err := checkNoWriters(ctx, conn); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, auditEnforceSQL, o.Actor, o.Reason, statements, o.Except); err != nil {
		return fmt.Errorf("write audit entry: %w", explainDenied(err))
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("enforce: %w: %w", protocol.ErrOutcomeUnknown, err)
	}
	return nil
}

// checkNoWriters returns ErrOldWriters if a role other than the migrator can still write.
func checkNoWriters(ctx context.Context, conn *pgx.Conn) error {
	left, err := revocableWriters(ctx, conn)
	if err != nil || len(left) == 0 {
		return err
	}
	names := make([]string, len(left))
	for i, w := range left {
		names[i] = fmt.Sprintf("%s (by %s)", w.Role, w.Via)
	}
	return fmt.Errorf("%w: %s can still write through privileges granted outside this database; revoke them and try again",
		ErrOldWriters, strings.Join(names, ", "))
}

const loginSQL = `-- name: RollbackLogin
SELECT r.rolsuper, ARRAY(
  SELECT substr(g.rolname, 11)::text FROM pg_roles g
  WHERE starts_with(g.rolname, 'leasehold_') AND g.rolname <> 'leasehold_owner' AND pg_has_role(r.oid, g.oid, 'MEMBER') ORDER BY 1)
FROM pg_roles r WHERE r.rolname = $1`

// CheckRollback checks that a program rolled back to an older version could not write Leasehold's
// tables directly as login. It returns the login's application roles. The error wraps
// [ErrOldWriters] if the login has write access, and protocol.ErrNotFound if it does not exist.
func CheckRollback(ctx context.Context, dsn, login string) (roles []string, err error) {
	conn, err := connectMigrator(ctx, dsn)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	var super bool
	switch err := conn.QueryRow(ctx, loginSQL, login).Scan(&super, &roles); {
	case errors.Is(err, pgx.ErrNoRows):
		return nil, fmt.Errorf("%w: no role %q", protocol.ErrNotFound, login)
	case err != nil:
		return nil, fmt.Errorf("read role %q: %w", login, err)
	case super:
		return nil, fmt.Errorf("%w: role %q is a superuser", ErrOldWriters, login)
	}
	list, err := writers(ctx, conn)
	if err != nil {
		return nil, err
	}
	for _, w := range list {
		if w.Role == login {
			return nil, fmt.Errorf("%w: role %q may %s %s (by %s)", ErrOldWriters, login,
				strings.Join(w.Privileges, ", "), strings.Join(w.Tables, ", "), w.Via)
		}
	}
	return roles, nil
}
