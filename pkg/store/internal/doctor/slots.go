package doctor

// Tasks with the same concurrency key may have different limits. Each run was admitted only while the count was below its own
// limit. So the count must never exceed the highest limit among the admitted runs.
const keyOverLimitSQL = `
  SELECT t.concurrency_key, count(*) || ' runs are admitted, and the limit is ' || max(t.concurrency_limit)
  FROM leasehold.agent_runs r JOIN leasehold.agent_tasks t USING (task_id)
  WHERE t.concurrency_key IS NOT NULL AND r.status IN ('pending','running')
    AND (r.status = 'running' OR EXISTS (SELECT FROM leasehold.run_queue q WHERE q.run_id = r.run_id))
  GROUP BY t.concurrency_key HAVING count(*) > max(t.concurrency_limit)`

const slotUpdateLostSQL = `
  SELECT s.run_id::text, 'is ' || s.state || ' for key ' || s.concurrency_key FROM leasehold.run_slots s
  WHERE (s.state = 'delayed' OR NOT EXISTS (SELECT FROM leasehold.worker_leases l WHERE l.run_id = s.run_id))
    AND NOT EXISTS (SELECT FROM leasehold.slot_updates u WHERE u.run_id = s.run_id)
  UNION ALL
  SELECT w.run_id::text, 'is next for key ' || k.concurrency_key || ', which has a free slot'
  FROM (SELECT s.concurrency_key, count(*) FILTER (WHERE s.state = 'admitted') AS held FROM leasehold.run_slots s GROUP BY 1) k
  CROSS JOIN LATERAL (
    SELECT s.run_id, s.concurrency_limit FROM leasehold.run_slots s WHERE s.concurrency_key = k.concurrency_key AND s.state = 'waiting'
    ORDER BY s.priority, s.available_at, s.arrival LIMIT 1) w
  WHERE k.held < w.concurrency_limit
    AND NOT EXISTS (SELECT FROM leasehold.slot_updates u JOIN leasehold.run_slots s USING (run_id)
                    WHERE u.concurrency_key = k.concurrency_key AND (u.ended OR s.state <> 'delayed'))`

const slotUpdateOverdueSQL = `
  SELECT u.run_id::text, 'key ' || u.concurrency_key || ', due at ' || u.due_at FROM leasehold.slot_updates u WHERE u.due_at < now() - $2`

// slotChecks cover concurrency keys.
func slotChecks() []Check {
	return []Check{
		{
			Code: "key-over-limit", Group: Ledger, Severity: Error,
			Title:   "a concurrency key has more runs than its limit",
			Meaning: "Runs that must not overlap can execute at the same time.",
			Action:  "Cancel the extra runs, and find out what wrote to run_slots or run_queue directly." + cancelUndoes,
			sql:     keyOverLimitSQL,
		},
		{
			Code: "slot-update-lost", Group: Ledger, Severity: Error,
			Title:   "a concurrency slot was not freed or not filled",
			Meaning: "Runs with this key may wait forever.",
			Action:  "Cancel a waiting run and retry its task. If the run has finished, delete its row in run_slots first. Report a bug." + cancelUndoes,
			sql:     slotUpdateLostSQL,
		},
		{
			Code: "slot-update-overdue", Group: Ledger, Severity: Warning,
			Title:   "runs with a concurrency key are waiting to be admitted",
			Meaning: "No worker has polled and no reconciler has swept within the grace period.",
			Action:  "Check that workers and reconcilers are running and can reach the database.",
			sql:     slotUpdateOverdueSQL,
		},
	}
}
