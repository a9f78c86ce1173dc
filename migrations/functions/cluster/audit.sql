-- The audit log.

-- require_reason rejects an operator action that has no reason for the audit log.
CREATE OR REPLACE FUNCTION leasehold.require_reason(p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF coalesce(p_reason, '') = '' THEN
    RAISE EXCEPTION 'reason must be given' USING ERRCODE = 'LH003';
  END IF;
END $$;

-- commit_durably makes this transaction wait for the disk and the standby, even if the client has
-- weakened synchronous_commit. A SET clause would be undone before the commit.
CREATE OR REPLACE FUNCTION leasehold.commit_durably() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') IN ('off', 'local');
END $$;

-- write_audit records an action in the audit log, and makes the transaction durable.
CREATE OR REPLACE FUNCTION leasehold.write_audit(
  p_actor text, p_action text, p_task text, p_run uuid, p_operation text, p_reason text, p_detail jsonb
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF coalesce(p_actor, '') = '' THEN
    RAISE EXCEPTION 'actor must be given' USING ERRCODE = 'LH003';
  END IF;
  PERFORM commit_durably();
  INSERT INTO audit_log (actor, database_role, action, task_id, run_id, operation_id, reason, detail)
  VALUES (p_actor, session_user, p_action, p_task, p_run, p_operation, coalesce(p_reason, ''), p_detail);
END $$;
