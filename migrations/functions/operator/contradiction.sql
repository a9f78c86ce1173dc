-- A late response that contradicts a final status is kept for manual review.

-- unseen_contradictions counts the contradictions of an operation that are newer than its last audit log entry. Any later
-- action on the operation counts as having seen them.
CREATE OR REPLACE FUNCTION leasehold.unseen_contradictions(p_id text) RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT count(*) FROM operation_journal c
  WHERE c.operation_id = p_id AND c.kind = 'contradiction' AND NOT EXISTS (
    SELECT FROM audit_log a WHERE a.operation_id = c.operation_id AND a.created_at > c.created_at)
$$;

-- acknowledge_contradiction records that an operator has reviewed an operation's contradictions.
-- The operation keeps its final status.
-- outcome: ok | missing | not_allowed.
CREATE OR REPLACE FUNCTION leasehold.acknowledge_contradiction(p_id text, p_actor text, p_reason text)
RETURNS TABLE (outcome text, contradictions bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_run    uuid;
  v_unseen bigint;
BEGIN
  PERFORM require_reason(p_reason);
  -- The lock keeps two operators from acknowledging the same contradiction.
  SELECT o.run_id INTO v_run FROM tool_operations o WHERE o.operation_id = p_id FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  IF v_run IS NULL THEN
    SELECT o.run_id INTO v_run FROM archived_operations o WHERE o.operation_id = p_id;
  END IF;
  -- Count even if the operation was not found: a contradiction that arrives during a purge stays after its operation is
  -- deleted.
  v_unseen := unseen_contradictions(p_id);
  IF v_unseen = 0 THEN
    RETURN QUERY SELECT CASE WHEN v_run IS NULL THEN 'missing' ELSE 'not_allowed' END, 0::bigint;
    RETURN;
  END IF;
  PERFORM write_audit(p_actor, 'acknowledge', NULL, v_run, p_id, p_reason, jsonb_build_object('contradictions', v_unseen));
  RETURN QUERY SELECT 'ok', v_unseen;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.acknowledge_contradiction TO leasehold_operator;
