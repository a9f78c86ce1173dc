package doctor

const activeRunSQL = `
  SELECT t.task_id, CASE WHEN t.active_run_id IS NULL THEN 'has no active run'
      WHEN r.run_id IS NULL THEN 'active run ' || t.active_run_id || ' does not exist'
      ELSE 'active run ' || r.run_id || ' belongs to task ' || r.task_id END
  FROM checked_tasks t LEFT JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id
  WHERE r.task_id IS DISTINCT FROM t.task_id AND t.purged_at IS NULL
    AND NOT EXISTS (SELECT FROM leasehold.archived_runs a WHERE a.run_id = t.active_run_id AND a.task_id = t.task_id)
  UNION ALL
  SELECT t.task_id, 'run ' || r.run_id || ' is live and is not the active one'
  FROM checked_runs r JOIN leasehold.agent_tasks t USING (task_id)
  WHERE r.status IN ('pending','running') AND r.run_id <> t.active_run_id
    -- Two live runs are another check's finding.
    AND NOT EXISTS (SELECT FROM leasehold.agent_runs x
                    WHERE x.task_id = r.task_id AND x.run_id <> r.run_id AND x.status IN ('pending','running'))`

const twoLiveRunsSQL = `
  SELECT r.task_id, 'live runs: ' || string_agg(r.run_id::text, ', ' ORDER BY r.run_id)
  FROM leasehold.agent_runs r WHERE r.status IN ('pending','running') GROUP BY r.task_id HAVING count(*) > 1`

const runStateSQL = `
  SELECT r.run_id::text, 'is ' || r.status || ', its journal ends in ' || coalesce(j.kind, '(none)')
      || CASE WHEN r.finished_at IS NULL THEN '' ELSE ', finished at ' || r.finished_at END
      || CASE WHEN r.result IS NULL THEN '' ELSE ', has a result' END
      || CASE WHEN r.failure IS NULL THEN '' ELSE ', has a failure' END
  FROM checked_runs r
  LEFT JOIN LATERAL (SELECT x.kind FROM leasehold.run_journal x WHERE x.run_id = r.run_id
                     ORDER BY x.revision DESC LIMIT 1) j ON true
  WHERE r.status <> CASE WHEN j.kind IS NULL THEN 'pending' WHEN j.kind = 'complete' THEN 'succeeded'
                         WHEN j.kind = 'fail' THEN 'failed' WHEN j.kind = 'cancel' THEN 'cancelled' ELSE 'running' END
     OR (r.status IN ('succeeded','failed','cancelled')) <> (r.finished_at IS NOT NULL)
     OR (r.status = 'succeeded') <> (r.result IS NOT NULL)
     OR (r.status = 'failed') <> (r.failure IS NOT NULL)`

// The journal's primary key makes revisions unique, so there is no gap if the row count equals the
// last revision.
const runRevisionSQL = `
  SELECT r.run_id::text, 'is at revision ' || r.revision || ', its journal has ' || j.n
      || ' rows, the last of revision ' || coalesce(j.last, 0)
  FROM checked_runs r
  CROSS JOIN LATERAL (SELECT count(*) AS n, min(x.revision) AS first, max(x.revision) AS last
                      FROM leasehold.run_journal x WHERE x.run_id = r.run_id) j
  WHERE r.revision <> coalesce(j.last, 0) OR r.revision <> j.n OR coalesce(j.first, 1) <> 1`

const rowWithoutRunSQL = `
  SELECT o.operation_id, 'in tool_operations, of run ' || o.run_id FROM checked_operations o
  WHERE NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.run_id = o.run_id)
  UNION ALL
  SELECT DISTINCT j.run_id::text, 'in run_journal' FROM checked_run_journal j
  WHERE NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.run_id = j.run_id)
  UNION ALL
  SELECT DISTINCT l.run_id::text, 'in lease_journal' FROM checked_lease_journal l
  WHERE NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.run_id = l.run_id)
  UNION ALL
  SELECT l.run_id::text, 'in worker_leases' FROM leasehold.worker_leases l
  WHERE $7 AND NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.run_id = l.run_id)
  UNION ALL
  SELECT q.run_id::text, 'in run_queue' FROM leasehold.run_queue q
  WHERE $7 AND NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.run_id = q.run_id)
  UNION ALL
  SELECT w.run_id::text, 'in run_waits' FROM leasehold.run_waits w
  WHERE $7 AND NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.run_id = w.run_id)
  UNION ALL
  SELECT DISTINCT j.operation_id, 'in operation_journal' FROM checked_operation_journal j
  WHERE j.entry = 0 AND NOT EXISTS (SELECT FROM leasehold.tool_operations o WHERE o.operation_id = j.operation_id)`

// This check finds failed or cancelled runs that have an effect to undo, but no compensation task. The journal entry that
// registers a call (kind 'plan') also names its undo. A failed run with a compensation cannot be retried, so there are no
// resumed runs to consider. OFFSET 0 makes the planner read the effects only once for each run.
const notCompensatedSQL = `
  SELECT r.run_id::text, 'is ' || r.status || ', and ' || e.operation_id || ' is ' || e.status
  FROM (SELECT x.run_id, x.status FROM checked_runs x
        WHERE CASE WHEN x.status IN ('failed','cancelled') THEN
          NOT EXISTS (SELECT FROM leasehold.agent_tasks t WHERE t.compensates = x.run_id)
          AND (SELECT t.compensates IS NULL FROM leasehold.agent_tasks t WHERE t.task_id = x.task_id)
          AND EXISTS (SELECT FROM leasehold.run_journal j
                      WHERE j.run_id = x.run_id AND j.kind = 'plan' AND j.payload @? '$.calls.compensate.tool' OFFSET 0) END OFFSET 0) r
  CROSS JOIN LATERAL leasehold.uncompensated_effects(r.run_id) e WHERE split_part(e.operation_id, '/', 2) = r.run_id::text`

// This check finds effects of a failed or cancelled run's family whose declared undo will never run. Only a task with children
// or several runs can have them, so the check skips all other tasks.
const standingEffectSQL = `
  SELECT r.run_id::text, 'is ' || r.status || ', and ' || e.operation_id || ' (' || e.tool || ') of task ' || e.task_id || ' is ' || e.status
  FROM (SELECT x.run_id, x.status FROM checked_runs x
        WHERE x.status IN ('failed','cancelled')
          AND (EXISTS (SELECT FROM leasehold.child_tasks c WHERE c.parent_run_id = x.run_id)
               OR EXISTS (SELECT FROM leasehold.agent_runs y WHERE y.task_id = x.task_id AND y.run_id <> x.run_id)
               OR EXISTS (SELECT FROM leasehold.archived_runs y WHERE y.task_id = x.task_id)) OFFSET 0) r
  CROSS JOIN LATERAL leasehold.uncompensated_effects(r.run_id) e WHERE e.standing`

const undoFailedSQL = `
  SELECT u.operation_id, coalesce((SELECT 'task ' || t.task_id || ' has stopped at its undo' FROM leasehold.agent_tasks t WHERE t.compensates = u.run_id),
                                  'run ' || u.run_id || ' has failed to undo it')
  FROM leasehold.failed_undos() u`

const callUnsentSQL = `
  SELECT u.operation_id, 'to ' || u.tool || ' was cancelled when its run failed'
  FROM (SELECT x.run_id FROM checked_runs x JOIN leasehold.agent_tasks t ON t.task_id = x.task_id AND t.active_run_id = x.run_id
        WHERE x.status = 'failed' OFFSET 0) r
  CROSS JOIN LATERAL leasehold.unsent_calls(r.run_id) u`

// This check finds runs whose replay skipped a call that had already had an effect. Workers record that in a journal note.
// The oldest journals lack that note, so the last part of the query searches the operations of those runs. It looks for a
// replay that called a tool a second time: with a new effect version, under a new step id, or after a task retry.
const skippedEffectSQL = `
  SELECT j.run_id::text, 'ended without reaching ' || (j.payload #>> '{note,skipped}')
  FROM checked_run_journal j WHERE j.kind = 'note' AND j.payload -> 'note' ? 'skipped'
  UNION
  SELECT x.run_id::text, x.operation_id || ' may repeat ' || CASE
      WHEN x.step_before = 'succeeded' THEN 'an earlier version of its step'
      WHEN x.step_before = 'failed_final' THEN 'the fallback that an earlier run took after its rejection'
      ELSE x.tool_before || ', if the replay skipped that' END
  FROM (
    SELECT o.run_id, o.operation_id, o.status, o.registered_epoch, o.request_digest,
      lag(o.status) OVER step AS step_before, lag(o.followed) OVER step AS followed,
      lag(o.operation_id) OVER tool AS tool_before, lag(o.registered_epoch) OVER tool AS epoch_before,
      lag(o.request_digest) OVER tool AS digest_before
    FROM (SELECT t.run_id, t.operation_id, t.status, t.registered_epoch, t.request_digest, t.step_id, t.tool_name, t.created_at,
            CASE WHEN r.resumed_from IS NULL AND r.status = 'succeeded' THEN r.run_id::text ELSE r.task_id END AS line,
            t.created_at < max(t.created_at) FILTER (WHERE t.status = 'succeeded') OVER (PARTITION BY t.run_id) AS followed
          FROM checked_operations t JOIN leasehold.agent_runs r USING (run_id)
          WHERE r.workflow NOT IN ('plan', 'compensation') AND t.status IN ('succeeded', 'failed_final')
            AND NOT coalesce((t.capabilities ->> 'read_only')::boolean, false)
            AND t.created_at < (SELECT v.tstamp AT TIME ZONE 'UTC' FROM leasehold.schema_version v WHERE v.version_id = 2)) o
    WINDOW step AS (PARTITION BY o.line, o.step_id ORDER BY o.created_at),
           tool AS (PARTITION BY o.run_id, o.tool_name, o.status ORDER BY o.created_at)) x
  WHERE x.status = 'succeeded' AND (x.step_before = 'succeeded' OR (x.step_before = 'failed_final' AND x.followed)
    -- The same request again, or a replay that began with a local step that had no result before.
    OR (x.epoch_before < x.registered_epoch AND (x.digest_before = x.request_digest OR (
      SELECT j.payload ? 'do' FROM leasehold.run_journal j
      WHERE j.run_id = x.run_id AND j.epoch = x.registered_epoch ORDER BY j.revision LIMIT 1))))`

// runChecks cover tasks and the state of their runs.
func runChecks() []Check {
	return []Check{
		{
			Code: "run-two-live", Group: Ledger, Severity: Error,
			Title:   "a task has two live runs",
			Meaning: "The unique index on live runs is missing or was bypassed, so effects may be duplicated.",
			Action:  "Cancel the run that is not the task's active run, then recreate the index." + cancelUndoes,
			sql:     twoLiveRunsSQL,
		},
		{
			Code: "run-not-active", Group: Ledger, Severity: Error, Scans: "agent_tasks",
			Title:   "a task's active_run_id is missing or wrong",
			Meaning: "A task retry would check the wrong run.",
			Action:  "Do not retry the task. Set active_run_id to its newest run and find out what wrote to agent_tasks directly.",
			sql:     activeRunSQL,
		},
		{
			Code: "run-state", Group: Ledger, Severity: Error, Scans: "agent_runs",
			Title:   "a run's status does not match its journal",
			Meaning: "The run or its journal was edited directly, or data was lost.",
			Action:  "Restore the row from the journal and check for other changes from that time.",
			sql:     runStateSQL,
		},
		{
			Code: "run-revision", Group: Ledger, Severity: Error, Scans: "agent_runs, run_journal",
			Title:   "a run's revision does not match its journal",
			Meaning: "A journal entry is missing, or a write was not journaled.",
			Action:  "Cancel the run if it is live. Compare with a backup or the old primary." + cancelUndoes,
			sql:     runRevisionSQL,
		},
		{
			Code: "row-without-run", Group: Ledger, Severity: Error, Scans: "every table",
			Title:   "a row refers to a missing run or operation",
			Meaning: "Rows were deleted or a restore was incomplete, so an effect may have no record.",
			Action:  "Stop writes with `leasehold failover close` and restore the missing rows.",
			sql:     rowWithoutRunSQL,
		},
		{
			Code: "not-compensated", Group: Ledger, Severity: Error, Scans: "run_journal",
			Title:   "a failed or cancelled run has no compensation run",
			Meaning: "The workflow registered compensations, but they will never start.",
			Action:  "Undo the effects manually in reverse order and find out how the run was ended.",
			sql:     notCompensatedSQL,
		},
		{
			Code: "standing-effect", Group: Ledger, Severity: Info, Scans: "agent_runs, run_journal",
			Title:   "an effect below a failed or cancelled run was not compensated",
			Meaning: "A child, or a run before a continue-as-new, made the call and did not fail itself. Only an inherited compensation is run from above.",
			Action:  "Retry the task to finish the work, or undo the effect manually and settle it. `leasehold run show` lists the effects of a run.",
			sql:     standingEffectSQL,
		},
		{
			Code: "undo-failed", Group: Ledger, Severity: Info,
			Title:   "a compensation has stopped",
			Meaning: "An undo was refused or cancelled. Its effect stands, and so do the earlier ones.",
			Action:  "Retry the compensation's task if there is one, or use `leasehold operation settle` with --external or --give-up.",
			sql:     undoFailedSQL,
		},
		{
			Code: "call-unsent", Group: Ledger, Severity: Info, Scans: "agent_runs",
			Title:   "a failed run had started a call that was never sent",
			Meaning: "The run ended before a dispatcher took the call. If the call was a clean-up, that has not happened.",
			Action:  "Make a clean-up manually, and let the workflow wait for it.",
			sql:     callUnsentSQL,
		},
		{
			Code: "skipped-effect", Group: Ledger, Severity: Warning, Scans: "run_journal, tool_operations",
			Title:   "a run ended after its replay skipped a recorded effect",
			Meaning: "The code changed or took another path on replay, so the effect may exist twice or be unused. For runs from before release 0.2, the check lists candidates only.",
			Action:  "Compare the run's operations with the workflow code and undo any unwanted effect at the remote service.",
			sql:     skippedEffectSQL,
		},
	}
}
