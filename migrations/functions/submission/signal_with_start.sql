-- Creating a task and signalling it in one transaction.

-- signal_with_start creates a task unless it exists, and sends it a signal. A newly created task never refuses the
-- signal, because it is live and has no unreceived signals.
-- outcome: task_conflict, or that of send_signal.
CREATE OR REPLACE FUNCTION leasehold.signal_with_start(
  p_task text, p_tenant text, p_workflow text, p_queue text, p_input jsonb, p_digest text, p_priority integer,
  p_max_attempts integer, p_deadline timestamptz, p_available_at timestamptz, p_traceparent text, p_labels jsonb,
  p_concurrency_key text, p_concurrency_limit integer, p_name text, p_data jsonb, p_key text, p_actor text, p_reason text,
  p_submitter boolean
) RETURNS TABLE (outcome text, run_id uuid, task_id text, accepted_at timestamptz, created boolean)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_creation text;
BEGIN
  SELECT c.outcome INTO v_creation
  FROM create_tasks(ARRAY[p_task], ARRAY[p_tenant], ARRAY[p_workflow], ARRAY[p_queue], ARRAY[p_input], ARRAY[p_digest],
    ARRAY[p_priority], ARRAY[p_max_attempts], ARRAY[p_deadline], ARRAY[p_available_at], ARRAY[p_traceparent], p_actor,
    ARRAY[p_labels], 0, ARRAY[p_concurrency_key], ARRAY[p_concurrency_limit]) c;
  IF v_creation = 'conflict' THEN
    RETURN QUERY SELECT 'task_conflict', NULL::uuid, p_task, NULL::timestamptz, false;
  ELSE
    RETURN QUERY SELECT s.*, v_creation = 'created' FROM send_signal(NULL, p_task, p_name, p_data, p_key, NULL, p_actor, p_reason, p_submitter, NULL) s;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.signal_with_start TO leasehold_operator;
