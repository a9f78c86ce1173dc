-- Lookups of runs and operations that are live or archived.

-- find_operation returns a live or archived operation. Archived columns are matched by name; a JSON
-- null in them reads as NULL.
CREATE OR REPLACE FUNCTION leasehold.find_operation(p_id text) RETURNS SETOF leasehold.tool_operations
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT o.* FROM tool_operations o WHERE o.operation_id = p_id
    UNION ALL
    SELECT o.* FROM archived_operations a, jsonb_populate_record(NULL::tool_operations, to_jsonb(a)) o WHERE a.operation_id = p_id;
END $$;

-- operation_events returns the live and archived journal entries of an operation.
CREATE OR REPLACE FUNCTION leasehold.operation_events(p_id text) RETURNS SETOF leasehold.operation_journal
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT e.* FROM operation_journal e WHERE e.operation_id = p_id
    UNION ALL
    SELECT e.* FROM archived_operation_journal a, jsonb_populate_record(NULL::operation_journal, to_jsonb(a)) e WHERE a.operation_id = p_id;
END $$;

-- stored_runs returns live and archived runs without their large JSON columns.
CREATE OR REPLACE FUNCTION leasehold.stored_runs(p_runs uuid[])
RETURNS TABLE (run_id uuid, task_id text, tenant_id text, workflow text, queue text, status text, finished_at timestamptz, archived boolean)
LANGUAGE sql STABLE AS $$
  SELECT x.run_id, x.task_id, x.tenant_id, x.workflow, x.queue, x.status, x.finished_at, false FROM leasehold.agent_runs x WHERE x.run_id = ANY (p_runs)
  UNION ALL
  SELECT x.run_id, x.task_id, x.tenant_id, x.workflow, x.queue, x.status, x.finished_at, true FROM leasehold.archived_runs x WHERE x.run_id = ANY (p_runs)
$$;

-- stored_operations returns the live and archived operations of runs, without their requests and results.
CREATE OR REPLACE FUNCTION leasehold.stored_operations(p_runs uuid[]) RETURNS TABLE (operation_id text, status text, capabilities jsonb)
LANGUAGE sql STABLE AS $$
  SELECT x.operation_id, x.status, x.capabilities FROM leasehold.tool_operations x WHERE x.run_id = ANY (p_runs)
  UNION ALL
  SELECT x.operation_id, x.status, x.capabilities FROM leasehold.archived_operations x WHERE x.run_id = ANY (p_runs)
$$;

-- events_of returns the ids of the runs' rows in run_events. Only unreceived events are indexed by
-- run; the journal names the others.
CREATE OR REPLACE FUNCTION leasehold.events_of(p_runs uuid[]) RETURNS bigint[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT e.event_id FROM run_events e WHERE e.run_id = ANY (p_runs) AND NOT e.received
    UNION ALL
    SELECT (j.payload #>> '{received,event_id}')::bigint FROM run_journal j
    WHERE j.run_id = ANY (p_runs) AND j.kind = 'event' AND j.payload ? 'received');
END $$;

-- is_purging reports whether this transaction has called allow_deletes.
CREATE OR REPLACE FUNCTION leasehold.is_purging() RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM retention_state s WHERE s.purging = pg_current_xact_id());
END $$;
