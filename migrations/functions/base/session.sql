-- What PostgreSQL shows about the sessions of Leasehold's processes and of applications.

-- session_component returns the component in the application_name of a Leasehold process, such as 'worker',
-- or '' for another program. For a process that writes no report to the database, this name is the only identification.
CREATE OR REPLACE FUNCTION leasehold.session_component(p_application text) RETURNS text
LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT CASE WHEN starts_with(p_application, 'leasehold ') THEN split_part(p_application, ' ', 2) ELSE '' END $$;
GRANT EXECUTE ON FUNCTION leasehold.session_component TO leasehold_operator, leasehold_auditor;

-- runtime_roles returns the group roles that a connection works under. It is empty for
-- administrators. From PostgreSQL 16 on the migrator is a member of every role that it
-- created, so its connections count only if they come from a Leasehold process.
CREATE OR REPLACE FUNCTION leasehold.runtime_roles(p_login oid, p_application text) RETURNS SETOF text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT substr(g.rolname, 11) FROM pg_roles g JOIN pg_roles u ON u.oid = p_login AND NOT u.rolsuper
  WHERE g.rolname IN ('leasehold_worker','leasehold_dispatcher','leasehold_reconciler',
                      'leasehold_operator','leasehold_callback','leasehold_auditor')
    AND pg_has_role(p_login, g.oid, 'MEMBER')
    AND (NOT pg_has_role(p_login, 'leasehold_owner', 'MEMBER')
         OR session_component(p_application) IN ('worker','dispatcher','reconciler','callback','console'))
$$;

-- open_submissions lists the transactions that have called submit_task or signal_task. Each holds
-- a shared advisory lock as a marker; nothing waits for that lock. A prepared transaction has no pid.
CREATE OR REPLACE FUNCTION leasehold.open_submissions() RETURNS TABLE (pid integer, name text, age interval)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT l.pid, coalesce(coalesce(nullif(a.application_name, ''), a.usename) || ' (pid ' || l.pid || ')', 'a prepared transaction'),
         clock_timestamp() - CASE WHEN l.pid IS NULL THEN 'epoch' ELSE a.xact_start END
  FROM pg_locks l JOIN pg_database d ON d.oid = l.database LEFT JOIN pg_stat_activity a ON a.pid = l.pid
  WHERE l.locktype = 'advisory' AND (l.classid, l.objid, l.objsubid) = (1818784610, 1, 2) AND d.datname = current_database()
$$;
GRANT EXECUTE ON FUNCTION leasehold.open_submissions TO leasehold_operator;
