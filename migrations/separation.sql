-- Group roles span the server, so only CONNECT keeps the logins of one installation out of another's database.
-- This refuses to go on while a login could cross over. It revokes nothing that another login may need.
--
-- A login belongs to a database that it owns, or to which it has CONNECT by name or through a role that is not Leasehold's.
-- A database is open if PUBLIC or one of Leasehold's roles has CONNECT.

DO $separation$
DECLARE
  -- The logins that are being set up for this database. They need not exist yet.
  v_ours     text[] := '{}';
  v_new      boolean := NOT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = 'leasehold');
  v_problems text[] := '{}';
  v_cures    text[] := '{}';
  d          record;
BEGIN
  FOR d IN
    WITH groups AS (
      SELECT g.oid, g.rolname FROM pg_roles g WHERE starts_with(g.rolname, 'leasehold_') AND NOT g.rolcanlogin
    ), databases AS (
      SELECT b.oid, b.datname, b.datname = current_database() AS here, b.datdba,
             ARRAY(SELECT a.grantee FROM aclexplode(coalesce(b.datacl, acldefault('d', b.datdba))) a WHERE a.privilege_type = 'CONNECT') AS grantees
      FROM pg_database b
      WHERE b.datname = current_database() OR (b.datallowconn AND b.oid IN (
        SELECT s.dbid FROM pg_shdepend s WHERE s.refclassid = 'pg_authid'::regclass AND s.refobjid = to_regrole('leasehold_owner') AND s.deptype = 'o'))
    ), logins AS (
      SELECT l.rolname::text AS name, EXISTS (SELECT FROM groups g WHERE pg_has_role(l.oid, g.oid, 'MEMBER')) AS is_member,
             ARRAY(SELECT b.datname FROM databases b WHERE EXISTS (
               SELECT FROM unnest(b.grantees || b.datdba) AS r(oid)
               WHERE CASE WHEN r.oid <> 0 AND r.oid NOT IN (SELECT g.oid FROM groups g) THEN pg_has_role(l.oid, r.oid, 'MEMBER') END)) AS homes
      FROM pg_roles l WHERE l.rolcanlogin AND NOT l.rolsuper
    ), newcomers AS (
      SELECT n.name, coalesce(l.homes, '{}') AS homes FROM unnest(v_ours) AS n(name) LEFT JOIN logins l USING (name)
      WHERE current_database() <> ALL (coalesce(l.homes, '{}'))
      UNION SELECT l.name, l.homes FROM logins l WHERE l.name = current_user AND v_new
    )
    SELECT b.datname, b.here, pg_has_role(b.datdba, 'USAGE') AS is_owned,
           (SELECT string_agg(coalesce(quote_ident(g.rolname), 'PUBLIC'), ', ' ORDER BY r.oid)
            FROM unnest(b.grantees) AS r(oid) LEFT JOIN groups g USING (oid) WHERE r.oid = 0 OR g.oid IS NOT NULL) AS open_to,
           CASE WHEN b.here
             THEN ARRAY(SELECT l.name FROM logins l WHERE l.is_member AND l.homes <> '{}' AND b.datname <> ALL (l.homes) AND l.name <> ALL (v_ours) ORDER BY 1)
             ELSE ARRAY(SELECT n.name FROM newcomers n WHERE b.datname <> ALL (n.homes) ORDER BY 1) END AS strangers,
           -- These may need the database's open grant: all but the logins that are known to be of one installation.
           (SELECT string_agg(quote_ident(l.name), ', ' ORDER BY l.name) FROM logins l
            WHERE b.datname <> ALL (l.homes) AND NOT (l.is_member AND l.homes <> '{}') AND l.name <> ALL (v_ours)
              AND (b.here OR l.name <> current_user)) AS dependents
    FROM databases b ORDER BY b.datname
  LOOP
    CONTINUE WHEN d.open_to IS NULL OR d.strangers = '{}';
    -- Only a new installation closes its database by itself. In a restored one, the strangers may be its own logins.
    IF d.here AND v_new AND d.is_owned AND d.dependents IS NULL THEN
      PERFORM pg_advisory_xact_lock(465725516142); -- one of two concurrent grants on a database would fail
      EXECUTE format('REVOKE CONNECT ON DATABASE %I FROM %s', d.datname, d.open_to);
      CONTINUE;
    END IF;
    v_problems := v_problems || format('%s could act in the database %I', array_to_string(d.strangers, ', '), d.datname);
    v_cures := v_cures || concat(format('GRANT CONNECT ON DATABASE %I TO ', d.datname) || d.dependents || '; ',
                                 format('REVOKE CONNECT ON DATABASE %I FROM %s;', d.datname, d.open_to));
  END LOOP;
  IF v_problems <> '{}' THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format(
      'this server has several installations of Leasehold, which share its roles: %s. Give each database only the logins that use it. '
      'Check the names, and as an administrator, run: %s', array_to_string(v_problems, '; '), array_to_string(v_cures, ' '));
  END IF;
END
$separation$;
