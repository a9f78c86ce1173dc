-- The follow-up work that is queued when a run ends: for its parent, its children, its compensation and its concurrency key.

-- on_lease_end runs whenever a run ends, because every end deletes the run's lease. It refuses to delete the lease of a live run.
-- It queues work in child_updates (child.sql) and slot_updates (order/concurrency.sql), and records failures and cancellations
-- for the metrics.
--
-- An 'ended' update normally tells a parent that its child has ended. If ended_run_id is set, it means instead that the
-- compensation run with that id has succeeded, somewhere in the child's family.
CREATE OR REPLACE FUNCTION leasehold.on_lease_end() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  -- Fast path: most runs succeed, and have neither a parent nor a concurrency slot.
  IF NOT EXISTS (
    SELECT FROM gone g
    WHERE (SELECT r.status = 'succeeded' AND NOT starts_with(r.task_id, 'child/') AND NOT starts_with(r.task_id, 'compensate/')
           FROM agent_runs r WHERE r.run_id = g.run_id) IS NOT TRUE
       OR EXISTS (SELECT FROM run_slots s WHERE s.run_id = g.run_id OFFSET 0)) THEN
    RETURN NULL;
  END IF;
  IF EXISTS (SELECT FROM gone g
             WHERE (SELECT r.status FROM agent_runs r WHERE r.run_id = g.run_id OFFSET 0) IN ('pending','running')) THEN
    PERFORM refuse(TG_OP, TG_TABLE_NAME, 'the lease of a live run cannot be deleted');
  END IF;
  PERFORM record_outcomes(ARRAY(SELECT g.run_id FROM gone g), NULL);
  INSERT INTO child_updates (task_id, kind, ended_run_id)
  SELECT u.* FROM gone g
  CROSS JOIN LATERAL (SELECT x.task_id, x.status FROM agent_runs x WHERE x.run_id = g.run_id OFFSET 0) r
  CROSS JOIN LATERAL (
    SELECT c.task_id, 'ended', NULL::uuid FROM child_tasks c WHERE starts_with(r.task_id, 'child/') AND c.task_id = r.task_id
    UNION ALL
    -- Queue a cancellation for each live child. Also queue one for a child with inherited undos whose 'ended' update is still
    -- waiting. That child may have succeeded after compensate_runs read its status, and the cancellation makes its inherited
    -- undos start (undo/late_child.sql).
    SELECT c.task_id, 'cancel', g.run_id FROM child_tasks c
    WHERE r.status <> 'succeeded' AND c.parent_run_id = ANY (ARRAY(SELECT a.run_id FROM run_ancestry(g.run_id) a))
      AND CASE WHEN task_is_live(c.task_id) THEN true
               WHEN c.task_id IN (SELECT x.task_id FROM child_updates x WHERE x.kind = 'ended') THEN has_inherited_undos(c.task_id) END
    UNION ALL
    SELECT e.child, 'ended', g.run_id FROM parent_edges(run_task((SELECT t.compensates FROM agent_tasks t WHERE t.task_id = r.task_id))) e
    WHERE starts_with(r.task_id, 'compensate/') AND r.status = 'succeeded'
    OFFSET 0) u;
  DELETE FROM family_undos u USING gone g
  WHERE u.run_id = ANY (ARRAY[g.run_id]) AND (NOT u.inherited OR (SELECT r.status <> 'succeeded' FROM agent_runs r WHERE r.run_id = g.run_id));
  INSERT INTO stopped_compensations (run_id, stopped_at)
  SELECT t.compensates, r.finished_at FROM gone g
  CROSS JOIN LATERAL (SELECT x.task_id, x.status, x.finished_at FROM agent_runs x WHERE x.run_id = g.run_id OFFSET 0) r
  CROSS JOIN LATERAL (SELECT x.compensates FROM agent_tasks x WHERE x.task_id = r.task_id OFFSET 0) t
  WHERE r.status <> 'succeeded' AND t.compensates IS NOT NULL ON CONFLICT DO NOTHING;
  INSERT INTO slot_updates (run_id, ended, concurrency_key, due_at)
  SELECT g.run_id, true, s.concurrency_key, now()
  FROM gone g CROSS JOIN LATERAL (SELECT x.concurrency_key FROM run_slots x WHERE x.run_id = g.run_id OFFSET 0) s;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER worker_leases_end AFTER DELETE ON leasehold.worker_leases REFERENCING OLD TABLE AS gone
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.on_lease_end();
