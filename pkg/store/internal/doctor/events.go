package doctor

const eventReceiptSQL = `
  SELECT coalesce(e.run_id, j.run_id)::text, 'event ' || coalesce(e.event_id, j.event_id) || ' is journaled ' || coalesce(j.n, 0)
      || ' times, and is ' || CASE WHEN e.received THEN 'received' WHEN NOT e.received THEN 'unreceived' ELSE 'missing' END
  FROM checked_events e
  FULL JOIN (SELECT x.run_id, (x.payload #>> '{received,event_id}')::bigint AS event_id, count(*) AS n
             FROM checked_run_journal x WHERE x.kind = 'event' AND x.payload ? 'received' AND NOT x.payload -> 'received' ? 'again' GROUP BY 1, 2) j
    ON j.run_id = e.run_id AND j.event_id = e.event_id
  WHERE coalesce(j.n, 0) IS DISTINCT FROM e.received::integer
    -- A parent that tries a failed child again takes that end out of its mailbox, without a journal entry.
    AND NOT (j.n IS NULL AND EXISTS (SELECT FROM leasehold.all_runs c WHERE c.run_id = e.child_run_id AND c.status = 'failed'))`

const childUpdateLostSQL = `
  SELECT c.task_id, 'is ' || r.status || ', and its parent ' || p.run_id || ' is ' || p.status
  FROM checked_runs p JOIN leasehold.child_tasks c ON c.parent_run_id = p.run_id
  JOIN leasehold.agent_tasks t ON t.task_id = c.task_id
  JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id
  WHERE NOT EXISTS (SELECT FROM leasehold.child_updates u WHERE u.task_id = c.task_id)
    AND CASE WHEN r.finished_at IS NULL
      -- An operator may have retried the child after its parent ended.
      THEN p.status IN ('failed','cancelled') AND r.created_at < p.finished_at
      ELSE p.finished_at IS NULL
        AND NOT EXISTS (SELECT FROM leasehold.run_events e WHERE e.task_id = p.task_id AND e.name = c.task_id) END`

const childUpdateOverdueSQL = `
  SELECT u.task_id, u.kind || ' since ' || u.created_at FROM leasehold.child_updates u WHERE u.created_at < now() - $2
    AND NOT leasehold.update_is_deferred(u.kind, u.task_id)`

const signalUnreceivedSQL = `
  SELECT e.run_id::text, 'is ' || coalesce(r.status, 'archived') || ', and did not receive ' || count(*) || ' signal(s) named ' || e.name
  FROM checked_events e LEFT JOIN leasehold.agent_runs r USING (run_id)
  WHERE NOT e.received AND e.child_run_id IS NULL AND (r.finished_at IS NOT NULL OR r.run_id IS NULL) GROUP BY e.run_id, r.status, e.name`

// eventChecks cover signals and child tasks.
func eventChecks() []Check {
	return []Check{
		{
			Code: "event-receipt", Group: Ledger, Severity: Error, Scans: "run_events, run_journal",
			Title:   "a signal or child result does not match its run's journal",
			Meaning: "The run has lost the event, or may receive it twice.",
			Action:  "Compare run_events with the run's journal, and find out what wrote to them directly.",
			sql:     eventReceiptSQL,
		},
		{
			Code: "child-update-lost", Group: Ledger, Severity: Error, Scans: "child_tasks",
			Title:   "the end of a parent or child was not passed on",
			Meaning: "A parent may wait forever, or a child keeps running for a parent that failed.",
			Action:  "Cancel the run that is still live. Retry a cancelled parent; it then gets its child's outcome." + cancelUndoes,
			sql:     childUpdateLostSQL,
		},
		{
			Code: "child-update-overdue", Group: Ledger, Severity: Warning,
			Title:   "the end of a parent or child is waiting to be passed on",
			Meaning: "No worker or reconciler has swept within the grace period.",
			Action:  "Check that workers and reconcilers are running and can reach the database.",
			sql:     childUpdateOverdueSQL,
		},
		{
			Code: "signal-unreceived", Group: Ledger, Severity: Info, Scans: "run_events",
			Title:   "a run ended without receiving a signal",
			Meaning: "The sender was told that the signal was accepted, but the workflow never saw it.",
			Action:  "If the signal still matters, send it again. If this is the task's latest run, `leasehold task retry --keep-signals` moves it to a new one.",
			sql:     signalUnreceivedSQL,
		},
	}
}
