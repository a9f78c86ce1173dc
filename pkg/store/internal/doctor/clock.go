package doctor

const rowFromFutureSQL = `
  SELECT r.run_id::text, 'agent_runs: ' || greatest(r.created_at, r.updated_at) FROM checked_runs r
  WHERE greatest(r.created_at, r.updated_at) > now() + interval '1 second'
  UNION ALL
  SELECT l.run_id::text, 'worker_leases: ' || l.updated_at FROM leasehold.worker_leases l
  WHERE $7 AND l.updated_at > now() + interval '1 second'
  UNION ALL
  SELECT o.operation_id, 'tool_operations: ' || greatest(o.created_at, o.updated_at) FROM checked_operations o
  WHERE greatest(o.created_at, o.updated_at) > now() + interval '1 second'
  UNION ALL
  SELECT j.run_id::text, 'run_journal: ' || j.created_at FROM checked_run_journal j
  WHERE j.created_at > now() + interval '1 second'
  UNION ALL
  SELECT l.run_id::text, 'lease_journal: ' || l.created_at FROM checked_lease_journal l
  WHERE l.created_at > now() + interval '1 second'
  UNION ALL
  SELECT j.operation_id, 'operation_journal: ' || j.created_at FROM checked_operation_journal j
  WHERE j.created_at > now() + interval '1 second'`

const gateSQL = `
  SELECT 'database_gate', coalesce(g.state || ' since ' || g.updated_at || ': ' || g.reason, 'has no row')
  FROM (SELECT) AS one LEFT JOIN leasehold.database_gate g ON true
  WHERE g.state IS DISTINCT FROM 'open'`

// Skip a hot standby, whose identity is expected to differ.
const gateIdentitySQL = `
  SELECT 'database_gate', c.difference FROM leasehold.contract_state() c
  WHERE NOT c.standing_by AND c.difference IS NOT NULL`

const standbySQL = `
  SELECT 'database_gate', c.standby FROM leasehold.contract_state() c
  WHERE NOT c.standing_by AND c.durability <> 'asynchronous' AND c.standby IS NOT NULL`

const failoverHoldSQL = `
  SELECT o.operation_id, 'since ' || o.created_at FROM leasehold.held_by_lost_history() o`

// clockChecks cover the database's clock, gate and failover state.
func clockChecks() []Check {
	return []Check{
		{
			Code: "row-from-future", Group: Ledger, Severity: Warning, Scans: "every table", ByClock: true,
			Title:   "a row has a timestamp in the future",
			Meaning: "The database clock moved backward. Leases and claims may last too long, and timestamps may be out of order.",
			Action:  "Correct the clock and configure NTP to slew it instead of stepping it.",
			sql:     rowFromFutureSQL,
		},
		{
			Code: "gate-not-open", Group: Ledger, Severity: Warning,
			Title:   "the database gate is not open",
			Meaning: "Sends are blocked. If the gate is closed or its row is missing, other writes are blocked too.",
			Action:  "Resolve the reason shown. `leasehold failover status` has the next step. Restore a missing row from a backup.",
			sql:     gateSQL,
		},
		{
			Code: "gate-other-server", Group: Ledger, Severity: Warning,
			Title:   "the database server's identity has changed",
			Meaning: "The server was promoted, restored or restarted. Writes are blocked until it is checked for data loss.",
			Action:  "Run `leasehold failover status`. After a plain restart, a reconciler reopens the gate within seconds.",
			sql:     gateIdentitySQL,
		},
		{
			Code: "standby-missing", Group: Ledger, Severity: Warning,
			Title:   "commits are not confirmed as contract.durability requires",
			Meaning: "No operations are claimed. Under synchronous durability, commits also wait or fail.",
			Action: "Check that a reconciler is running and can write the witness. Under synchronous durability, restore the standby, " +
				"or clear synchronous_standby_names and run `leasehold failover durability asynchronous`.",
			sql: standbySQL,
		},
		{
			Code: "failover-hold", Group: Ledger, Severity: Info,
			Title:   "an operation is on hold after a failover",
			Meaning: "The record of an earlier send may be lost, and no idempotency key protects the call.",
			Action:  "It may have happened. `leasehold failover status` shows the next step of the recovery.",
			sql:     failoverHoldSQL,
		},
	}
}
