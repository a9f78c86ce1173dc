package doctor

const leaseEpochSQL = `
  SELECT l.run_id::text, 'lease is at epoch ' || l.epoch || ', its journal ends at ' || coalesce(j.epoch, 0)
      || CASE WHEN l.owner IS NOT NULL AND l.owner IS DISTINCT FROM j.owner THEN ', with another owner' ELSE '' END
  FROM leasehold.worker_leases l
  LEFT JOIN LATERAL (SELECT x.epoch, x.owner, x.kind FROM leasehold.lease_journal x WHERE x.run_id = l.run_id
                     ORDER BY x.epoch DESC LIMIT 1) j ON true
  WHERE l.epoch <> coalesce(j.epoch, 0)
     OR (l.owner IS NOT NULL AND l.owner IS DISTINCT FROM j.owner AND j.kind IS DISTINCT FROM 'raise')`

const leaseOfEndedRunSQL = `
  SELECT l.run_id::text, 'is ' || r.status || ' and has a lease row' || CASE WHEN l.owner IS NULL THEN '' ELSE ', owned' END
  FROM leasehold.worker_leases l JOIN leasehold.agent_runs r USING (run_id) WHERE r.status NOT IN ('pending','running')
  UNION ALL
  SELECT w.run_id::text, 'is ' || r.status || ' and has a wait row'
  FROM leasehold.run_waits w JOIN leasehold.agent_runs r USING (run_id) WHERE r.status NOT IN ('pending','running')`

const runWithoutLeaseSQL = `
  SELECT r.run_id::text, 'is ' || r.status FROM leasehold.agent_runs r
  WHERE r.status IN ('pending','running')
    AND NOT EXISTS (SELECT FROM leasehold.worker_leases l WHERE l.run_id = r.run_id)`

// One hour is the limit that checked_ttl enforces for leases and claims.
const beyondCeilingSQL = `
  SELECT l.run_id::text, 'lease expires at ' || l.expires_at FROM leasehold.worker_leases l
  WHERE l.owner IS NOT NULL AND l.expires_at > now() + interval '1 hour'
  UNION ALL
  SELECT o.operation_id, 'claim expires at ' || o.dispatch_until FROM leasehold.tool_operations o
  WHERE o.status = 'dispatching' AND o.dispatch_until > now() + interval '1 hour'`

const leaseNotRequeuedSQL = `
  SELECT l.run_id::text, 'expired at ' || l.expires_at FROM leasehold.worker_leases l
  WHERE l.owner IS NOT NULL AND l.expires_at < now() - $2
    AND NOT EXISTS (SELECT FROM leasehold.run_queue q WHERE q.run_id = l.run_id)`

// leaseChecks cover the rows of worker_leases.
func leaseChecks() []Check {
	return []Check{
		{
			Code: "lease-epoch", Group: Ledger, Severity: Error,
			Title:   "a lease's epoch or owner does not match its journal",
			Meaning: "An epoch decreased or was not recorded, so fencing may accept a stale worker.",
			Action:  "Cancel the run before a worker continues it." + cancelUndoes,
			sql:     leaseEpochSQL,
		},
		{
			Code: "lease-of-ended-run", Group: Ledger, Severity: Error,
			Title:   "a finished run still has a lease or wait row",
			Meaning: "The transaction that ended the run did not delete the row.",
			Action:  "Delete the row as leasehold_owner and find out how the run was ended.",
			sql:     leaseOfEndedRunSQL,
		},
		{
			Code: "lease-missing", Group: Ledger, Severity: Error,
			Title:   "a live run has no lease row",
			Meaning: "No worker can acquire the run.",
			Action:  "Cancel the run and retry its task." + cancelUndoes,
			sql:     runWithoutLeaseSQL,
		},
		{
			Code: "expiry-beyond-ceiling", Group: Ledger, Severity: Error, ByClock: true,
			Title:   "a lease or claim expires more than one hour from now",
			Meaning: "The database clock moved backward, which can delay takeover and reconciliation.",
			Action:  "Correct the clock and check that a reconciler is running. Cancel runs that cannot wait.",
			sql:     beyondCeilingSQL,
		},
		{
			Code: "lease-not-requeued", Group: Ledger, Severity: Warning,
			Title:   "a lease expired and its run was not requeued",
			Meaning: "No reconciler or idle worker has swept expired leases within the grace period.",
			Action:  "Check that a reconciler is running, and check its `/readyz` endpoint and log.",
			sql:     leaseNotRequeuedSQL,
		},
	}
}
