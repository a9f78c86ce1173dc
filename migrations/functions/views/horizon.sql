-- The vacuum horizon is the oldest transaction whose row versions a snapshot may still need. Vacuum cannot remove rows
-- that died after it. While it does not advance, queries that acquire runs or gather statistics read ever more dead
-- rows.

-- horizon_holders lists the sessions, standbys, prepared transactions and replication slots that keep vacuum from removing dead
-- rows, and how many transactions old each one is. holder is a login or a slot's name. since is null for a slot or a standby, and
-- for a session if this function's owner lacks pg_read_all_stats. No query text is returned.
CREATE OR REPLACE FUNCTION leasehold.horizon_holders() RETURNS TABLE (
  kind text, holder text, subject text, detail text, transactions bigint, since timestamptz
)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT CASE WHEN a.datid IS NULL THEN 'standby' ELSE 'session' END, coalesce(a.usename::text, ''), 'pid ' || a.pid,
         concat_ws(', ', 'login ' || a.usename, 'application ' || nullif(a.application_name, ''),
                   'address ' || host(a.client_addr), 'database ' || a.datname, a.state),
         held.transactions::bigint, CASE WHEN a.datid IS NOT NULL THEN a.xact_start END
  FROM pg_stat_activity a
  -- A session's transaction ID holds back vacuum in every database, but its snapshot does so only in its own. Ignore a snapshot
  -- whose xmin is a transaction that is still open: that transaction is the cause, and has its own row.
  CROSS JOIN LATERAL (SELECT greatest(age(a.backend_xid), CASE
      WHEN (a.datid IS NULL OR a.datname = current_database())
       AND NOT EXISTS (SELECT FROM pg_stat_activity w WHERE w.backend_xid = a.backend_xmin)
       AND NOT EXISTS (SELECT FROM pg_prepared_xacts p WHERE p.transaction = a.backend_xmin)
      THEN age(a.backend_xmin) END)) AS held(transactions)
  WHERE held.transactions IS NOT NULL AND a.pid <> pg_backend_pid()
    -- Vacuum ignores the snapshot of another plain vacuum.
    AND NOT EXISTS (SELECT FROM pg_stat_progress_vacuum v WHERE v.pid = a.pid)
  UNION ALL
  SELECT 'prepared_transaction', p.owner::text, 'prepared transaction ' || quote_literal(p.gid),
         format('login %s, database %s', p.owner, p.database), age(p.transaction), p.prepared
  FROM pg_prepared_xacts p
  UNION ALL
  -- A logical slot's catalog_xmin holds back only the system catalogues.
  SELECT 'replication_slot', s.slot_name::text, 'replication slot ' || s.slot_name,
         CASE WHEN s.active THEN 'active' ELSE 'inactive' END, age(s.xmin), NULL
  FROM pg_replication_slots s WHERE s.xmin IS NOT NULL
$$;
GRANT EXECUTE ON FUNCTION leasehold.horizon_holders TO leasehold_reconciler, leasehold_operator, leasehold_auditor;
