package dbquery

// searchSQL finds runs, tasks and operations by id.
const searchSQL = `SELECT 'run', r.run_id::text, 'run id or trace id' FROM leasehold.agent_runs r WHERE r.run_id = $2
  UNION ALL
  SELECT 'run', r.run_id::text, 'run id, archived' FROM leasehold.archived_runs r WHERE r.run_id = $2
  UNION ALL
  SELECT 'operation', o.operation_id, 'operation id' FROM leasehold.tool_operations o WHERE o.operation_id = $1
  UNION ALL
  SELECT 'operation', o.operation_id, 'operation id, archived' FROM leasehold.archived_operations o WHERE o.operation_id = $1
  UNION ALL
  (SELECT 'task', t.task_id, CASE WHEN t.task_id = $1 THEN 'task id' ELSE 'task id prefix' END
   FROM (SELECT x.task_id FROM leasehold.agent_tasks x WHERE x.task_id >= $1 ORDER BY x.task_id LIMIT 20) t
   WHERE starts_with(t.task_id, $1))
  UNION ALL
  (SELECT 'run', l.run_id::text, 'lease owner' FROM (SELECT x.run_id, x.owner FROM leasehold.worker_leases x
    WHERE x.owner IS NOT NULL LIMIT 10000) l WHERE l.owner = $1 LIMIT 20)
  UNION ALL
  (SELECT 'operation', o.operation_id, 'remote id, of a recent run' FROM (
     SELECT s.run_id FROM unnest(ARRAY['pending','running','succeeded','failed','cancelled']) t(status)
     CROSS JOIN LATERAL (
       SELECT x.run_id, x.created_at FROM leasehold.agent_runs x WHERE x.status = t.status
       ORDER BY x.created_at DESC LIMIT 1000) s
     ORDER BY s.created_at DESC LIMIT 2000) r
   CROSS JOIN LATERAL (
     SELECT x.operation_id, x.remote_id FROM leasehold.tool_operations x WHERE x.run_id = r.run_id OFFSET 0) o
   WHERE o.remote_id = $1 LIMIT 20)`
