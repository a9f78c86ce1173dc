package doctor

// The threshold is that of the alert LeaseholdVacuumHorizonHeld.
const horizonHeldSQL = `
  SELECT h.subject, concat_ws(', ', replace(h.kind, '_', ' ') || ' is ' || h.transactions || ' transactions old', 'since ' || h.since, h.detail)
  FROM leasehold.horizon_holders() h
  WHERE h.transactions > 10000 AND (h.since IS NULL OR h.since < now() - $2)`

// horizonChecks cover what keeps vacuum from removing dead rows.
func horizonChecks() []Check {
	return []Check{{
		Code: "vacuum-horizon-held", Group: Ledger, Severity: Warning,
		Title:   "a session, prepared transaction, replication slot or standby holds back vacuum by over 10,000 transactions",
		Meaning: "Dead rows stay in the queue and the leases, so acquiring runs and measuring the backlog get slower until it ends.",
		Action: "End a session with pg_terminate_backend, finish a prepared transaction, or drop an unused slot. " +
			"For a standby or an active slot, end the oldest query on that standby.",
		sql: horizonHeldSQL,
	}}
}
