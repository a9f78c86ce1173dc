-- watch_tasks tells a console which of its waiting clients have something to read. It returns one row for
-- each id, in order, and nothing that must be masked. The kind of an id says what its client waits for:
--
--   result    the end of a task
--   stream    any event of a task. Then version changes, and it never returns to an earlier value.
--   progress  the same, or a change of a step. Then progress changes, which new text leaves as it is.
--   value     a published value. Then progress changes.
--   call      the end of a call of read_call, whose status it then returns
--
-- The status is empty if there is no such task or call.
CREATE OR REPLACE FUNCTION leasehold.watch_tasks(p_ids text[], p_kinds text[])
RETURNS TABLE (run_id uuid, tenant text, workflow text, status text, version text, progress text, executing boolean)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT t.active_run_id, coalesce(t.tenant_id, ''), coalesce(t.workflow, ''),
      coalesce(CASE
        WHEN q.kind <> 'call' THEN coalesce(r.status, t.purged_status)
        -- Most calls wait like this, and read_call takes a dozen statements to say that they are open.
        WHEN (SELECT bool_or(o.status IN ('prepared','dispatching')) FROM tool_operations o WHERE o.run_id = t.active_run_id) THEN 'pending'
        ELSE read_call(q.id) ->> 'status' END, ''),
      CASE WHEN q.kind NOT IN ('stream','progress') THEN '' ELSE concat_ws(' ', r.revision, l.epoch, (
        SELECT c.step_id || ' ' || c.start FROM run_chunks c
        WHERE l.held AND c.run_id = t.active_run_id AND c.owner = l.owner AND c.revision = r.revision ORDER BY c.start DESC LIMIT 1), l.held) END,
      coalesce(CASE q.kind WHEN 'value' THEN r.revision::text WHEN 'progress' THEN concat_ws(' ', r.revision, l.epoch, (
        -- An approval lifts a hold without a new revision.
        SELECT sum(o.revision) || ' ' || count(o.hold) FROM tool_operations o WHERE o.run_id = t.active_run_id)) END, ''),
      l.held IS TRUE
    FROM unnest(p_ids, p_kinds) WITH ORDINALITY q(id, kind, item)
    LEFT JOIN LATERAL (
      SELECT x.active_run_id, x.tenant_id, x.workflow, x.purged_status FROM agent_tasks x WHERE x.task_id = q.id OFFSET 0) t ON true
    LEFT JOIN LATERAL (
      SELECT x.status, x.revision FROM all_runs x WHERE x.run_id = t.active_run_id LIMIT 1) r ON true
    LEFT JOIN LATERAL (
      SELECT x.owner, x.epoch, lease_is_held(x, x.owner, x.epoch, clock_timestamp()) AS held FROM worker_leases x
      WHERE q.kind IN ('stream','progress') AND x.run_id = t.active_run_id OFFSET 0) l ON true
    ORDER BY q.item;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.watch_tasks TO leasehold_operator, leasehold_auditor;
