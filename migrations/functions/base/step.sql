-- The records of one call, live or archived. Their cost does not depend on the size of the run.

-- step_operations lists the operations of a step, one for each effect version. Their ids begin with tenant/run/step/.
-- '0' is the character after '/', so the range covers exactly that prefix.
CREATE OR REPLACE FUNCTION leasehold.step_operations(p_tenant text, p_run uuid, p_step text)
RETURNS TABLE (operation_id text, created_at timestamptz)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_prefix text := p_tenant || '/' || p_run || '/' || p_step;
BEGIN
  RETURN QUERY SELECT o.operation_id, o.created_at FROM all_operations o WHERE o.operation_id > v_prefix || '/' AND o.operation_id < v_prefix || '0';
END $$;

-- call_entries returns the journal entries of a run that add details to a call, such as its compensation, or that drop a
-- compensation ("discharge"). A call without such details has no entry. With p_step, it returns only the entries that
-- register, undo or discharge that step.
CREATE OR REPLACE FUNCTION leasehold.call_entries(p_run uuid, p_step text) RETURNS TABLE (revision bigint, payload jsonb, created_at timestamptz)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = on AS $$
DECLARE
  v_keys jsonb[];
BEGIN
  IF p_step IS NULL THEN
    RETURN QUERY
      SELECT j.revision, j.payload, j.created_at FROM all_run_journal j
      WHERE j.run_id = p_run AND ((j.kind = 'plan' AND j.payload -> 'calls' <> '[]') OR (j.kind = 'event' AND j.payload ? 'discharge'));
    RETURN;
  END IF;
  v_keys := ARRAY(
    SELECT jsonb_build_object(p_run, ARRAY[k.name]) FROM (
      SELECT p_step UNION ALL
      SELECT o.operation_id FROM step_operations((SELECT r.tenant_id FROM all_runs r WHERE r.run_id = p_run), p_run, p_step) o) k(name));
  -- The first two conditions repeat the definition of run_journal_call_idx.
  RETURN QUERY
    SELECT j.revision, j.payload, j.created_at FROM all_run_journal j
    WHERE jsonb_set('{}', ARRAY[j.run_id::text], jsonb_path_query_array(j.payload, '$.calls.operation_id')
            || jsonb_path_query_array(j.payload, '$.calls.undoes') || jsonb_path_query_array(j.payload, '$.discharge')) @> ANY (v_keys)
      AND j.payload @? '$ ? (exists(@.calls.operation_id) || exists(@.discharge))'
      AND (j.kind = 'plan' OR (j.kind = 'event' AND j.payload ? 'discharge'));
END $$;

-- planned_call returns the details that the run's journal has for an operation's step, such as its compensation, or null. It
-- matches by step id, so an operation that an amendment created gets the details of the original.
CREATE OR REPLACE FUNCTION leasehold.planned_call(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (
    SELECT c.call || jsonb_build_object('operation_id', p.operation_id)
    FROM call_entries(p.run_id, p.step_id) j, jsonb_path_query(j.payload, '$.calls[*]') AS c(call)
    WHERE split_part(c.call ->> 'operation_id', '/', 3) = p.step_id
    ORDER BY j.revision DESC LIMIT 1);
END $$;

-- amended_to follows amendments, each of which replaces an operation with a new version. It returns the last replacement of
-- p_operation, or p_operation itself. The original's compensation applies to that replacement. An id ends in its effect version.
CREATE OR REPLACE FUNCTION leasehold.amended_to(p_operation text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_version integer := (SELECT o.amended_version FROM all_operations o WHERE o.operation_id = p_operation);
BEGIN
  RETURN CASE WHEN v_version IS NULL THEN p_operation ELSE amended_to(regexp_replace(p_operation, '[0-9]+$', v_version::text)) END;
END $$;
