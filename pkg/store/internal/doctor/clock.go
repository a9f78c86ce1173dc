package doctor

// -- name: DoctorRowFromFuture
const rowFromFutureSQL = `
  SELECT r.run_id::text, 'agent_runs: ' || greatest(r.created_at, r.updated_at) FROM leasehold.agent_runs r
  WHERE greatest(r.created_at, r.updated_at) > now() + interval '1 second'
  UNION ALL
  SELECT l.run_id::text, 'worker_leases: ' || l.updated_at FROM leasehold.worker_leases l
  WHERE l.updated_at > now() + interval '1 second'
  UNION ALL
  SELECT o.operation_id, 'tool_operations: ' || greatest(o.created_at, o.updated_at) FROM leasehold.tool_operations o
  WHERE greatest(o.created_at, o.updated_at) > now() + interval '1 second'
  UNION ALL
  SELECT j.run_id::text, 'run_journal: ' || j.created_at FROM leasehold.run_journal j
  WHERE j.created_at > now() + interval '1 second'
  UNION ALL
  SELECT l.run_id::text, 'lease_journal: ' || l.created_at FROM leasehold.lease_journal l
  WHERE l.created_at > now() + interval '1 second'
  UNION ALL
  SELECT j.operation_id, 'operation_journal: ' || j.created_at FROM leasehold.operation_journal j
  WHERE j.created_at > now() + interval '1 second'`

// -- name: DoctorGate
const gateSQL = `
  SELECT 'database_gate', coalesce(g.state || ' since ' || g.updated_at || ': ' || g.reason, 'has no row')
  FROM (SELECT) AS one LEFT JOIN leasehold.database_gate g ON true
  WHERE g.state IS DISTINCT FROM 'open'`

// A hot standby is another server on purpose.
//
// -- name: DoctorGateIdentity
const gateIdentitySQL = `
  SELECT 'database_gate', c.difference FROM leasehold.contract_state() c
  WHERE NOT c.standing_by AND c.difference IS NOT NULL`

// -- name: DoctorStandby
const standbySQL = `
  SELECT 'database_gate', c.standby FROM leasehold.contract_state() c
  WHERE NOT c.standing_by AND c.durability = 'synchronous' AND c.standby IS NOT NULL`

// -- name: DoctorFailoverHold
const failoverHoldSQL = `
  SELECT o.operation_id, 'since ' || o.created_at FROM leasehold.tool_operations o
  WHERE o.status = 'prepared' AND o.hold = 'failover'`

// clockChecks are about the database as a whole.
func clockChecks() []Check {
	return []Check{
		{
			Code: "row-from-future", Group: Ledger, Severity: Warning, Scans: "every table", ByClock: true,
			Title:   "a row is dated in the future",
			Meaning: "The database's clock was set back since: leases and claims given before last longer than meant, and dates no longer show the order of events.",
			Action:  "Correct the clock, and have it slewed, never stepped.",
			sql:     rowFromFutureSQL,
		},
		{
			Code: "gate-not-open", Group: Ledger, Severity: Warning,
			Title:   "the database's gate is not open",
			Meaning: "Dispatching, or every write, is refused until somebody opens it; without its row everything is.",
			Action:  "Read the reason, and open it with `leasehold failover open` once that is settled.",
			sql:     gateSQL,
		},
		{
			Code: "gate-other-server", Group: Ledger, Severity: Warning,
			Title:   "the database runs on a server that its gate does not know",
			Meaning: "A promotion, a restore or a restart: every write is refused until it is known whether anything was lost.",
			Action:  "See `leasehold failover status`; after a mere restart a reconciler reopens it within seconds.",
			sql:     gateIdentitySQL,
		},
		{
			Code: "standby-missing", Group: Ledger, Severity: Warning,
			Title:   "no standby confirms commits, and the contract asks for one",
			Meaning: "Nothing is claimed, and commits wait, until one does.",
			Action:  "Bring the standby back, or take the promise back with `leasehold failover durability`.",
			sql:     standbySQL,
		},
		{
			Code: "failover-hold", Group: Ledger, Severity: Info,
			Title:   "an operation is held since a failover",
			Meaning: "It may have been sent already by the history that was lost, and its tool might do it twice.",
			Action:  "Look at the remote, then `leasehold operation approve` or `deny`, or `leasehold failover release`.",
			sql:     failoverHoldSQL,
		},
	}
}
