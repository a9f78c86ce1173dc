-- An admin may read a masked question, and the audit log records it.

-- record_reveal writes the audit entry that must be committed before a masked question is shown.
-- outcome: ok | not_asked.
CREATE OR REPLACE FUNCTION leasehold.record_reveal(p_run uuid, p_step text, p_actor text, p_reason text) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off SET lock_timeout = '5s' AS $$
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM enter_gate(false);
  IF NOT EXISTS (
    SELECT FROM run_waits w WHERE w.run_id = p_run AND w.questions @> jsonb_build_array(jsonb_build_object('step_id', p_step))
  ) THEN
    RETURN 'not_asked';
  END IF;
  PERFORM write_audit(p_actor, 'reveal', run_task(p_run), p_run, NULL, p_reason, jsonb_build_object('step_id', p_step));
  RETURN 'ok';
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_reveal TO leasehold_operator;
