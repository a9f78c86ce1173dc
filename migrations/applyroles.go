package migrations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// roleFactsSQL lists roles, memberships, settings and grants, one per row. ApplyRoles compares the
// list before and after its changes.
const roleFactsSQL = `
WITH ours AS (
  SELECT r.oid, r.rolname, r.rolcanlogin FROM pg_roles r
  WHERE starts_with(r.rolname, 'leasehold_') OR r.rolname = ANY ($1) OR r.rolname = current_user
)
SELECT 'role ' || o.rolname || CASE WHEN o.rolcanlogin THEN ' that logs in' ELSE '' END FROM ours o
UNION
SELECT 'membership of ' || m.member::regrole || ' in ' || m.roleid::regrole
FROM pg_auth_members m WHERE m.member IN (SELECT oid FROM ours)
UNION
SELECT 'setting of ' || o.rolname || ': ' || s
FROM pg_db_role_setting d JOIN ours o ON o.oid = d.setrole CROSS JOIN unnest(d.setconfig) AS s
UNION
SELECT 'CONNECT for ' || o.rolname FROM pg_database d CROSS JOIN aclexplode(d.datacl) a JOIN ours o ON o.oid = a.grantee
WHERE d.datname = current_database() AND a.privilege_type = 'CONNECT'
UNION
SELECT 'schema ' || n.nspname FROM pg_namespace n WHERE n.nspname = 'leasehold'
UNION
SELECT a.privilege_type || ' on schema leasehold for ' || CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
FROM pg_namespace n CROSS JOIN aclexplode(n.nspacl) a WHERE n.nspname = 'leasehold'
UNION
SELECT a.privilege_type || ' on ' || c.oid::regclass || ' for ' || CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace CROSS JOIN aclexplode(c.relacl) a WHERE n.nspname = 'leasehold'
UNION
SELECT a.privilege_type || ' on ' || p.oid::regprocedure || ' for ' || CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace CROSS JOIN aclexplode(p.proacl) a WHERE n.nspname = 'leasehold'
UNION
SELECT 'new functions of leasehold_owner for PUBLIC' WHERE NOT EXISTS (
  SELECT FROM pg_default_acl d JOIN pg_roles r ON r.oid = d.defaclrole
  WHERE r.rolname = 'leasehold_owner' AND d.defaclnamespace = 0 AND d.defaclobjtype = 'f')`

// missingPrivilegesSQL lists the privileges that the script needs and the connected role lacks, and the SQL that grants them.
// Before PostgreSQL 16, CREATEROLE allows granting any role but a superuser. From 16 on, granting a role requires ADMIN OPTION on
// it. roles.sql reports missing predefined roles itself.
//
// The grant on a login has INHERIT FALSE and SET FALSE, so that the migrator can administer the login without getting its
// privileges. If the migrator got rds_iam from a login, Amazon RDS would refuse the migrator's password.
const missingPrivilegesSQL = `
SELECT coalesce(string_agg(x.what, ', ' ORDER BY x.what), ''), coalesce(string_agg(x.fix || ';', ' ' ORDER BY x.what), '') FROM (
  SELECT r.*, current_setting('server_version_num')::integer >= 160000 AS admins, d.datdba, d.datname
  FROM pg_roles r CROSS JOIN pg_database d WHERE r.rolname = current_user AND d.datname = current_database()) me
CROSS JOIN LATERAL (
  SELECT 'CREATEROLE' AS what, format('ALTER ROLE %I CREATEROLE', me.rolname) AS fix
  WHERE NOT me.rolcreaterole AND cardinality($2::text[]) > 0
  UNION ALL
  SELECT 'ADMIN OPTION on ' || g.rolname, format('GRANT %I TO %I WITH ADMIN OPTION', g.rolname, me.rolname) FROM pg_roles g
  WHERE NOT pg_has_role(me.oid, g.oid, 'MEMBER WITH ADMIN OPTION') AND (me.admins OR NOT me.rolcreaterole)
    AND EXISTS (SELECT FROM unnest($1::text[], $2::text[]) AS w(groupname, login) WHERE w.groupname = g.rolname
      AND NOT EXISTS (SELECT FROM pg_auth_members m JOIN pg_roles l ON l.oid = m.member WHERE m.roleid = g.oid AND l.rolname = w.login))
  UNION ALL
  SELECT 'ADMIN OPTION on ' || l.rolname, format('GRANT %I TO %I WITH ADMIN OPTION, INHERIT FALSE, SET FALSE', l.rolname, me.rolname)
  FROM pg_roles l WHERE l.rolname = ANY ($2) AND me.admins AND NOT pg_has_role(me.oid, l.oid, 'MEMBER WITH ADMIN OPTION')
  UNION ALL
  SELECT 'membership in leasehold_owner', format('GRANT leasehold_owner TO %I', me.rolname) FROM pg_roles g
  WHERE g.rolname = 'leasehold_owner' AND NOT pg_has_role(me.oid, g.oid, 'USAGE')
    AND NOT pg_has_role(me.oid, g.oid, 'MEMBER WITH ADMIN OPTION') AND (me.admins OR NOT me.rolcreaterole)
  UNION ALL
  SELECT 'ownership of database ' || me.datname, format('ALTER DATABASE %I OWNER TO %I', me.datname, me.rolname)
  WHERE NOT pg_has_role(me.oid, me.datdba, 'USAGE')
) x WHERE NOT me.rolsuper`

// applyRoles takes the lock of [Up], because PostgreSQL fails one of two concurrent changes to a role or a grant.
func applyRoles(ctx context.Context, dsn string, steps []step, logins []Login) (changes []RoleChange, err error) {
	db, err := openSessions(dsn, "")
	if err != nil {
		return nil, fmt.Errorf("apply roles: %w", err)
	}
	defer func() { err = errors.Join(withContextError(ctx, err), db.Close()) }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, fmt.Errorf("apply roles: %w", err)
	}
	defer conn.Close()
	r := run{conn: conn, opts: Options{}.withDefaults()}
	err = withLock(ctx, conn, upLockID, r.opts.Wait, func() error {
		return r.transaction(ctx, func(conn *pgx.Conn) (err error) {
			changes, err = changeRoles(ctx, conn, steps, logins)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return changes, nil
}

// changeRoles runs in conn's transaction.
func changeRoles(ctx context.Context, conn *pgx.Conn, steps []step, logins []Login) ([]RoleChange, error) {
	groups, names := make([]string, 0, len(logins)), make([]string, 0, len(logins))
	for _, l := range logins {
		groups, names = append(groups, "leasehold_"+l.Group), append(names, l.Name)
	}
	var missing, statements string
	if err := conn.QueryRow(ctx, missingPrivilegesSQL, groups, names).Scan(&missing, &statements); err != nil {
		return nil, fmt.Errorf("check privileges: %w", err)
	}
	if missing != "" {
		return nil, fmt.Errorf("this login lacks %s; as an administrator, run: %s", missing, statements)
	}
	before, err := collect(ctx, conn, "read roles", pgx.RowTo[string], roleFactsSQL, names)
	if err != nil {
		return nil, err
	}
	for _, s := range steps {
		if err := runScript(ctx, conn, script{name: "the step " + s.title, text: s.sql}); err != nil {
			return nil, fmt.Errorf("apply roles: %w", explainDenied(err))
		}
	}
	var passwords []RoleChange
	for _, l := range logins {
		if l.Password == "" {
			continue
		}
		if err := setPassword(ctx, conn, l); err != nil {
			return nil, fmt.Errorf("set password of %s: %w", l.Name, explainDenied(err))
		}
		passwords = append(passwords, RoleChange{"added", "password of " + l.Name})
	}
	after, err := collect(ctx, conn, "read roles", pgx.RowTo[string], roleFactsSQL, names)
	if err != nil {
		return nil, err
	}
	return append(difference(before, after), passwords...), nil
}

// explainDenied attributes a permission error to the login. PostgreSQL names only the object.
func explainDenied(err error) error {
	var refused *pgconn.PgError
	if errors.As(err, &refused) && refused.Code == "42501" {
		return fmt.Errorf("this login lacks a privilege: %w", err)
	}
	return err
}

func difference(before, after []string) []RoleChange {
	changes := []RoleChange{} // encodes as [] in JSON, not null
	for _, list := range []struct {
		change     string
		have, lack []string
	}{{"removed", before, after}, {"added", after, before}} {
		for _, fact := range list.have {
			if !slices.Contains(list.lack, fact) {
				changes = append(changes, RoleChange{list.change, fact})
			}
		}
	}
	slices.SortFunc(changes, func(a, b RoleChange) int { return strings.Compare(a.Change+a.What, b.Change+b.What) })
	return changes
}
