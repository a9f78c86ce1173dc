-- Database sessions of Leasehold's processes.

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
         OR p_application ~ '^leasehold (worker|dispatcher|reconciler|callback|console)( |$)')
$$;

-- fleet_sessions summarises the connections of Leasehold's roles. It runs as the owner, which can
-- see their start times and states. It returns no query text.
CREATE OR REPLACE FUNCTION leasehold.fleet_sessions() RETURNS TABLE (
  role text, program text, address text, connections bigint, busy bigint, since timestamptz, last_active timestamptz
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT g.role, regexp_replace(a.application_name, ' (beats|doubts)$', ''),
         coalesce(host(a.client_addr), 'local'), count(*), count(*) FILTER (WHERE a.state = 'active'),
         min(a.backend_start), max(a.state_change)
  FROM pg_stat_activity a
  CROSS JOIN LATERAL runtime_roles(a.usesysid, a.application_name) AS g(role)
  WHERE a.datname = current_database() AND a.pid <> pg_backend_pid()
  GROUP BY 1, 2, 3 ORDER BY 1, 2, 3
$$;
GRANT EXECUTE ON FUNCTION leasehold.fleet_sessions TO leasehold_operator, leasehold_auditor;
