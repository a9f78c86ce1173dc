package doctor

// reach is a CTE of the roles that each role can act as, transitively, with the path.
//
// A membership counts if it has INHERIT, SET or ADMIN. ADMIN is enough because it lets the member grant itself the
// other two. Before PostgreSQL 16, pg_auth_members has no columns for INHERIT and SET, so the query reads them through
// to_jsonb. In those versions, CREATEROLE also allows granting any role but a superuser. Superusers are omitted as
// members, because they can act as any role.
const reach = `
  WITH RECURSIVE edge(member, role, way) AS (
    SELECT m.member, m.roleid, CASE
        WHEN coalesce((to_jsonb(m) ->> 'inherit_option')::boolean, r.rolinherit) THEN 'inherits'
        WHEN coalesce((to_jsonb(m) ->> 'set_option')::boolean, true) THEN 'may become'
        ELSE 'may grant itself' END
    FROM pg_auth_members m JOIN pg_roles r ON r.oid = m.member
    WHERE coalesce((to_jsonb(m) ->> 'inherit_option')::boolean, true)
       OR coalesce((to_jsonb(m) ->> 'set_option')::boolean, true) OR m.admin_option
    UNION ALL
    SELECT c.oid, r.oid, 'may grant itself'
    FROM pg_roles c CROSS JOIN pg_roles r
    WHERE c.rolcreaterole AND NOT c.rolsuper AND NOT r.rolsuper AND c.oid <> r.oid
      AND current_setting('server_version_num')::integer < 160000
      AND (starts_with(r.rolname, 'leasehold_') OR r.rolname IN ('pg_write_all_data','pg_write_server_files','pg_execute_server_program'))
  ), reach(member, role, way, seen, needs_grant) AS (
    SELECT e.member, e.role, e.way || ' ' || e.role::regrole, ARRAY[e.member, e.role], ARRAY[e.way = 'may grant itself']
    FROM edge e JOIN pg_roles m ON m.oid = e.member WHERE NOT m.rolsuper
    UNION ALL
    SELECT r.member, e.role, r.way || ', which ' || e.way || ' ' || e.role::regrole, r.seen || e.role,
      r.needs_grant || (e.way = 'may grant itself')
    FROM reach r JOIN edge e ON e.member = r.role WHERE NOT e.role = ANY (r.seen)
  )`

// members returns an SQL expression that lists the roles that can act as the role in column.
func members(column string) string {
	return `coalesce(', and so to ' || (SELECT string_agg(DISTINCT r.member::regrole::text, ', ') FROM reach r WHERE r.role = ` + column + `), '')`
}

const applicationRoles = `('leasehold_worker','leasehold_dispatcher','leasehold_reconciler','leasehold_operator',
      'leasehold_callback','leasehold_auditor','leasehold_submitter')`

// migrator selects the database's owner, which may become the schema's owner. Application processes
// must use other logins.
const migrator = `(SELECT d.datdba FROM pg_database d WHERE d.datname = current_database())`

// administrators selects the roles with CREATEROLE that are members of the migrator role. From PostgreSQL 16 on, the role
// that created the migrator is always such a member. If the migrator is a superuser, it selects no role.
const administrators = `(SELECT a.oid FROM pg_roles a JOIN pg_roles m ON m.oid = ` + migrator + ` AND NOT m.rolsuper
  WHERE a.rolcreaterole AND NOT a.rolsuper AND a.oid <> m.oid AND pg_has_role(a.oid, m.oid, 'MEMBER')
    AND a.rolname NOT IN ` + applicationRoles + `)`

// trusted is true if the member of reach r is the migrator or one of its administrators.
const trusted = `(r.member = ` + migrator + ` OR r.member IN ` + administrators + `)`

const actsAsOwnerSQL = reach + `
  SELECT r.member::regrole::text, min(r.way) FROM reach r
  WHERE r.role = 'leasehold_owner'::regrole
    AND (NOT ` + trusted + ` OR EXISTS (
      SELECT FROM reach a WHERE a.member = r.member AND a.role::regrole::text IN ` + applicationRoles + `
        AND true <> ALL (a.needs_grant)))
  GROUP BY r.member
  UNION ALL
  SELECT o.rolname::text, 'may log in' FROM pg_roles o WHERE o.rolname = 'leasehold_owner' AND o.rolcanlogin`

// The two file and program roles can access every file of the server, including its tables and
// logins.
const writesAllDataSQL = reach + `
  SELECT r.member::regrole::text, min(r.way) FROM reach r
  WHERE r.role::regrole::text IN ('pg_write_all_data','pg_write_server_files','pg_execute_server_program')
    AND NOT (r.member = ` + migrator + ` AND r.needs_grant[1])
    AND NOT (r.member IN ` + administrators + ` AND true = ANY (r.needs_grant))
    AND r.member::regrole::text NOT LIKE 'pg\_%'
  GROUP BY r.member`

// Default privileges apply to future objects. roles.sql creates a global entry for the owner that
// omits PUBLIC. Without that entry, PUBLIC can execute every new function.
const defaultGrantSQL = `
  SELECT 'default privileges of ' || d.defaclrole::regrole || coalesce(' in ' || n.nspname, ''),
    a.privilege_type || ' on new ' || CASE d.defaclobjtype WHEN 'r' THEN 'tables' WHEN 'S' THEN 'sequences' WHEN 'f' THEN 'functions'
      WHEN 'T' THEN 'types' ELSE 'schemas' END || ' to ' || CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
  FROM pg_default_acl d LEFT JOIN pg_namespace n ON n.oid = d.defaclnamespace CROSS JOIN aclexplode(d.defaclacl) a
  WHERE (d.defaclrole = 'leasehold_owner'::regrole OR n.nspname = 'leasehold') AND a.grantee <> d.defaclrole
    AND NOT (d.defaclobjtype = 'r' AND a.privilege_type = 'SELECT') AND d.defaclobjtype <> 'T'
  UNION ALL
  SELECT 'default privileges of leasehold_owner', 'new functions are open to PUBLIC'
  WHERE NOT EXISTS (SELECT FROM pg_default_acl d
                    WHERE d.defaclrole = 'leasehold_owner'::regrole AND d.defaclnamespace = 0 AND d.defaclobjtype = 'f')`

const twoRolesSQL = reach + `
  SELECT r.member::regrole::text, string_agg(DISTINCT r.way, '; ') FROM reach r
  WHERE r.role::regrole::text IN ` + applicationRoles + `
    AND NOT ` + trusted + `
  GROUP BY r.member HAVING count(DISTINCT r.role) > 1
  UNION ALL
  SELECT g.rolname::text, 'is an application role, and ' || CASE WHEN g.rolcanlogin THEN 'may log in' WHEN g.rolcreaterole THEN 'may create roles'
      WHEN g.rolbypassrls THEN 'has BYPASSRLS' WHEN g.rolreplication THEN 'has REPLICATION' ELSE 'is a superuser' END
  FROM pg_roles g
  WHERE g.rolname IN ` + applicationRoles + `
    AND (g.rolsuper OR g.rolcreaterole OR g.rolbypassrls OR g.rolreplication OR g.rolcanlogin)`

const actsAsSQL = reach + `
  SELECT r.member::regrole::text, string_agg(DISTINCT r.way, '; ') FROM reach r
  WHERE r.role::regrole::text IN ` + applicationRoles + ` GROUP BY r.member`

const unrestrictedRolesSQL = reach + `
  SELECT s.rolname::text, 'is a superuser' || CASE WHEN s.rolcanlogin THEN '' ELSE ' that cannot log in' END FROM pg_roles s WHERE s.rolsuper
  UNION ALL
  SELECT r.member::regrole::text,
    CASE WHEN r.member = ` + migrator + ` THEN 'owns the database and ' ELSE 'administers the migrator and ' END || min(r.way) FROM reach r
  WHERE r.role = 'leasehold_owner'::regrole AND ` + trusted + ` GROUP BY r.member`

// privilegeChecks cover role memberships and default privileges.
func privilegeChecks() []Check {
	return []Check{
		{
			Code: "acts-as-owner", Group: Privileges, Severity: Error,
			Title:   "a role has or can obtain the privileges of leasehold_owner",
			Meaning: "It can write any table, replace any function and drop any trigger.",
			Action:  "Revoke the membership shown and keep leasehold_owner NOLOGIN. Only the migrator, which owns the database, and its administrators may have it.",
			sql:     actsAsOwnerSQL,
		},
		{
			Code: "writes-all-data", Group: Privileges, Severity: Error,
			Title:   "a role can write any table or file on the server",
			Meaning: "It bypasses table grants. With file access it can become a superuser.",
			Action:  "Revoke the membership shown.",
			sql:     writesAllDataSQL,
		},
		{
			Code: "default-grant", Group: Privileges, Severity: Error,
			Title:   "default privileges give other roles access to new objects",
			Meaning: "A migration's new table or function is writable or callable without an explicit grant.",
			Action:  "Run ALTER DEFAULT PRIVILEGES FOR ROLE … REVOKE for the privilege shown.",
			sql:     defaultGrantSQL,
		},
		{
			Code: "two-roles", Group: Privileges, Severity: Error,
			Title:   "a role has several application roles, or an application role has extra attributes",
			Meaning: "One credential can bypass the separation of roles, for example to request an operation and record its outcome.",
			Action:  "Give each login exactly one application role. Revoke other memberships, and remove extra attributes with ALTER ROLE.",
			sql:     twoRolesSQL,
		},
		{
			Code: "acts-as", Group: Privileges, Severity: Info, OnRequest: true,
			Title:   "a role can act as an application role",
			Meaning: "It can call that role's functions.",
			Action:  "Check that you expect each login listed.",
			sql:     actsAsSQL,
		},
		{
			Code: "above-the-walls", Group: Privileges, Severity: Info, OnRequest: true,
			Title:   "a role has unrestricted access",
			Meaning: "It can bypass grants and triggers. Its direct writes are not in the audit log.",
			Action:  "Do not give its credentials to application processes, and log its sessions.",
			sql:     unrestrictedRolesSQL,
		},
	}
}
