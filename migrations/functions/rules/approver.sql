-- The setting separate_approver.

-- approver_outcome checks whether p_actor may approve operation p. If p has separate_approver, whoever created the task
-- or amended a version of the step's request cannot approve it.
-- outcome: ok | creator | amender | unknown_creator.
CREATE OR REPLACE FUNCTION leasehold.approver_outcome(p leasehold.tool_operations, p_actor text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_creators text;
BEGIN
  IF NOT has_flag(p, 'separate_approver') THEN
    RETURN 'ok';
  END IF;
  SELECT t.creators INTO v_creators FROM agent_tasks t WHERE t.task_id = run_task(p.run_id);
  RETURN CASE
    WHEN v_creators IS NULL THEN 'unknown_creator'
    WHEN has_actor(v_creators, p_actor) THEN 'creator'
    WHEN EXISTS (
      SELECT FROM (SELECT x.operation_id FROM tool_operations x WHERE x.run_id = p.run_id AND x.step_id = p.step_id OFFSET 0) o
      CROSS JOIN LATERAL (SELECT x.action, x.actor FROM audit_log x WHERE x.operation_id = o.operation_id OFFSET 0) a
      WHERE a.action = 'amend' AND a.actor = p_actor) THEN 'amender'
    ELSE 'ok' END;
END $$;
