package main

const (
	contractSQL = "migrations/functions/contract.sql"
	failoverSQL = "migrations/functions/failover.sql"
	storeLife   = "pkg/store/life.go"
	storeCall   = "pkg/store/call.go"
)

func failover(name string) test { return test{"./test/failover", name} }

// servers are the guards about which server the ledger is on.
func servers() []mutant {
	acknowledge := "FUNCTION leasehold.acknowledge_failover("
	return []mutant{
		{
			"gate: server", "a promoted standby, or a copy, takes writes before anybody has looked",
			[]edit{{file: gateSQL, old: "  IF NOT v_same THEN", new: "  IF false THEN"}},
			store("TestAServerThatTheGateDoesNotKnowIsWrittenByNobody"),
		},
		{
			"gate: timeline", "a promotion passes for the same server",
			[]edit{{file: gateSQL, in: "FUNCTION leasehold.enter_gate(", old: "g.timeline = leasehold.live_timeline()", new: "true"}},
			store("TestAServerThatTheGateDoesNotKnowIsWrittenByNobody"),
		},
		{
			"gate: start", "a copy that was started on the same timeline passes for the original",
			[]edit{{file: gateSQL, in: "FUNCTION leasehold.enter_gate(", old: "         AND g.postmaster_start = pg_postmaster_start_time()\n"}},
			store("TestAServerThatTheGateDoesNotKnowIsWrittenByNobody"),
		},
		{
			"acknowledge: raise", "an owner of the lost history is not refused by number",
			[]edit{{file: failoverSQL, in: acknowledge, old: "greatest(l.epoch, v_top) + 1", new: "l.epoch + 1"}},
			failover("TestWhatAToolMightDoTwiceIsHeldForThoseTasksWhoseHistoryWasLost"),
		},
		{
			"acknowledge: hold what waits", "what may have been sent by the lost history is sent again",
			[]edit{{file: failoverSQL, in: acknowledge, old: "WHERE o.status = 'prepared' AND acts_twice(o.capabilities)", new: "WHERE false"}},
			failover("TestWhatAToolMightDoTwiceIsHeldForThoseTasksWhoseHistoryWasLost"),
		},
		{
			"acknowledge: hold what is planned again", "a run repeats a lost step, and its effect is sent again",
			[]edit{trigger("tool_operations_failover")},
			failover("TestWhatAToolMightDoTwiceIsHeldForThoseTasksWhoseHistoryWasLost"),
		},
		{
			"reopen: behind", "an old copy of the database passes for the one that was",
			[]edit{{
				file: contractSQL, old: "  IF p_lsn::pg_lsn > flushed_lsn()", through: "'behind';\n  END IF;\n",
			}},
			failover("TestARestoredBackupIsRecognisedByTheWitnessAlone"),
		},
		{
			"witness: lag", "a heartbeat that was not the last rules out loss",
			[]edit{{file: "internal/contract/loss.go", old: "case water.Lagging:", new: "case false:"}},
			failover("TestLaggingWitnessDoesNotRuleOutLoss"),
		},
		{
			"reopen: without WAL", "without a timeline, a promotion that lost commits passes for a restart",
			[]edit{{file: contractSQL, old: "  IF 'wal' = ANY (disabled_features()) THEN", new: "  IF false THEN"}},
			failover("TestWithoutWALFunctionsAPromotionStillFencesTheLostHistory"),
		},
		{
			"clamp: length", "a lease that a clock set back made long stays so",
			[]edit{{file: "migrations/functions/clamp.sql", old: "SET expires_at = v_at + old.ttl, updated_at = v_at", new: "SET updated_at = v_at"}},
			store("TestOnlyLeasesThatAreDatedInTheFutureAreClamped"),
		},
		{
			"gate: standby", "what only one server knows is sent",
			[]edit{{file: gateSQL, old: "IF v_durability = 'synchronous' AND", new: "IF false AND"}},
			failover("TestWithoutItsStandbyASynchronousLedgerSendsNothing"),
		},
		{
			"gate: confirmed beat", "a standby that is silent passes for one that confirms",
			[]edit{{file: gateSQL, old: "WHEN clock_timestamp() - b.proven_at NOT BETWEEN interval '-100 ms' AND interval '2 s'", new: "WHEN false"}},
			failover("TestASilentStandbyIsNoticedWithoutItsConnectionEnding"),
		},
		{
			"repeat: barrier", "a write whose wait for the standby was broken off is found, and called durable",
			[]edit{{file: storeCall, old: "if err == nil && *doubted {", new: "if false {"}},
			failover("TestWithoutItsStandbyASynchronousLedgerSendsNothing"),
		},
		{
			"old primary: connections", "a pooled connection to an old primary is used although the new one is known",
			[]edit{{file: storeLife, old: "return data[taintKey] == nil && (!known || i >= l.floor()), nil", new: "return !known || i > 0, nil"}},
			failover("TestOfSeveralWritablePrimariesOneIsUsed"),
		},
		{
			"old primary: new connections", "a process goes back to an old primary",
			[]edit{{file: storeLife, old: "if floor := l.floor(); i < floor {", new: "if floor := l.floor(); false {"}},
			failover("TestOfSeveralWritablePrimariesOneIsUsed"),
		},
		{
			"read-only: connections", "the pool stays with a server that is no primary any more",
			[]edit{{file: storeLife, old: "\t\t\tpool.Reset()\n"}},
			failover("TestConnectionsToAServerThatBecameReadOnlyAreNotKept"),
		},
	}
}
