package doctor

// openKeys counts, as n.open, the operations, signals and children that the wait w still lacks.
// p is the run's park entry.
const openKeys = `
  LEFT JOIN LATERAL (SELECT j.payload FROM leasehold.run_journal j WHERE j.run_id = w.run_id ORDER BY j.revision DESC LIMIT 1) p ON true
  CROSS JOIN LATERAL (
    SELECT count(*) FILTER (WHERE o.status IN ('prepared','dispatching','unknown') OR (p.payload -> 'events' ? a.id
      AND NOT EXISTS (SELECT FROM leasehold.run_events e WHERE e.run_id = w.run_id AND e.name = a.id AND NOT e.received))) AS open
    FROM unnest(w.operations) AS a(id) LEFT JOIN leasehold.tool_operations o ON o.operation_id = a.id) n`

const lostWakeupSQL = `
  SELECT r.run_id::text, 'is ' || r.status || ' since ' || r.updated_at FROM leasehold.agent_runs r
  WHERE r.status IN ('pending','running')
    AND NOT EXISTS (SELECT FROM leasehold.worker_leases l WHERE l.run_id = r.run_id AND l.owner IS NOT NULL)
    AND NOT EXISTS (SELECT FROM leasehold.run_queue q WHERE q.run_id = r.run_id)
    AND NOT EXISTS (SELECT FROM leasehold.run_slots s WHERE s.run_id = r.run_id AND s.state <> 'admitted')
    AND NOT EXISTS (SELECT FROM leasehold.run_waits w` + openKeys + `
                    WHERE w.run_id = r.run_id AND n.open > 0)`

// An operation that is listed twice counts twice, both in w.remaining and in n.open.
const waitCountSQL = `
  SELECT w.run_id::text, 'waits for ' || w.remaining || ' operations, ' || n.open || ' are open'
  FROM leasehold.run_waits w` + openKeys + `
  WHERE CASE WHEN p.payload ? 'any' THEN w.remaining <> 1 OR n.open < cardinality(w.operations)
    -- A child that is retried ends twice. Its parent then wakes early and parks again.
    WHEN p.payload ? 'events' THEN w.remaining > n.open
    ELSE w.remaining <> n.open END`

const queueLeftOverSQL = `
  SELECT q.run_id::text, 'is ' || r.status || ', queued for ' || q.available_at
  FROM leasehold.run_queue q JOIN leasehold.agent_runs r USING (run_id)
  WHERE r.status NOT IN ('pending','running') AND q.available_at < now() - $2`

const timerOverdueSQL = `
  SELECT q.run_id::text, 'was due at ' || q.available_at
  FROM leasehold.run_queue q WHERE NOT q.ready AND q.available_at < now() - $2`

// wakeChecks find runs that would never resume.
func wakeChecks() []Check {
	return []Check{
		{
			Code: "run-asleep", Group: Ledger, Severity: Error,
			Title:   "a live run cannot resume",
			Meaning: "A wake-up was lost: the run has no owner, no queue entry and nothing left to wait for.",
			Action:  "Cancel the run and retry its task. Report a bug with the run's journal." + cancelUndoes,
			sql:     lostWakeupSQL,
		},
		{
			Code: "wait-count", Group: Ledger, Severity: Error,
			Title:   "a waiting run's count of open operations is wrong",
			Meaning: "The run will resume too early or never.",
			Action:  "If it does not resume, cancel it and retry its task. Report a bug with the journals of its operations." + cancelUndoes,
			sql:     waitCountSQL,
		},
		{
			Code: "queue-left-over", Group: Ledger, Severity: Warning,
			Title:   "a finished run is still in the queue",
			Meaning: "A wake-up raced with the end of the run. The row is harmless and the next worker removes it.",
			Action:  "Check that a worker serves the run's workflow and queue.",
			sql:     queueLeftOverSQL,
		},
		{
			Code: "timer-overdue", Group: Ledger, Severity: Warning,
			Title:   "a timer or retry is overdue",
			Meaning: "No worker has polled the queue within the grace period.",
			Action:  "Check that workers are running and can reach the database.",
			sql:     timerOverdueSQL,
		},
	}
}
