-- Locking operations. run_fence.sql has the locks of leases and runs.

-- lock_operation locks an operation, enters the gate, and only then reads the row (null if missing).
CREATE OR REPLACE FUNCTION leasehold.lock_operation(p_id text, p_dispatch boolean) RETURNS leasehold.tool_operations
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  PERFORM FROM tool_operations o WHERE o.operation_id = p_id FOR NO KEY UPDATE;
  PERFORM enter_gate(p_dispatch);
  RETURN (SELECT o FROM tool_operations o WHERE o.operation_id = p_id);
END $$;

-- lock_operations locks operations in id order and returns their ids. It waits for up to
-- p_lock_timeout_ms for each, or skips locked rows if that is 0.
CREATE OR REPLACE FUNCTION leasehold.lock_operations(p_id text[], p_lock_timeout_ms integer) RETURNS text[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  IF p_lock_timeout_ms > 0 THEN
    PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
    RETURN ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = ANY (p_id)
                 ORDER BY o.operation_id FOR NO KEY UPDATE);
  END IF;
  RETURN ARRAY(SELECT o.operation_id FROM tool_operations o WHERE o.operation_id = ANY (p_id)
               ORDER BY o.operation_id FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- lock_bound_operation is lock_operation, but first gives a prepared operation the rules in force, as a claim would. It is for
-- callers that may record such an operation as sent without claiming it.
CREATE OR REPLACE FUNCTION leasehold.lock_bound_operation(p_id text) RETURNS leasehold.tool_operations
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op tool_operations := lock_operation(p_id, false);
BEGIN
  PERFORM bind_prepared(v_op, required_of(v_op.tool_name), clock_timestamp()) WHERE v_op.status = 'prepared';
  RETURN (SELECT o FROM tool_operations o WHERE o.operation_id = p_id);
END $$;
