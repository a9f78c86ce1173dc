package main

// restores lists the guards that detect a restored dump or lost commits, and those that keep an audit from recording another call's effect.
func restores() []mutant {
	anyID := func(condition string) []edit { return sql("id_names_request", condition, "true") }
	changed := store("TestGateRejectsWritesAfterTheServerIdentityChanges")
	closed := store("TestRestoredCopyStaysClosedUntilItIsAcknowledged")
	noTasks := store("TestCopyWithoutTasksIsClosedIfItCanGetSome")
	derived := store("TestDerivedIDProvesAnEffectOnlyOfItsWholeRequest")
	model := test{"./test/property/spec", "TestRestoreKeepsTheProperties"}
	replay := test{"./test/property/spec", "TestSQLFollowsTheModelThroughARestore"}
	inModel := func(file, old, with string) []edit {
		return []edit{{file: "test/property/spec/" + file, old: old, new: with}}
	}
	return []mutant{
		{"restore: table", "a restored dump accepts writes", sql("enter_gate", "g.table_oid = g.tableoid::bigint", "true"), changed},
		{"restore: database", "a cloned database accepts writes", sql("enter_gate", "g.database_oid = leasehold.live_database()", "true"), changed},
		{"restore: tasks", "a dump with tasks counts as empty", sql("is_restored_copy", "EXISTS (SELECT FROM agent_tasks)", "false"), closed},
		{"restore: schedules", "a restored schedule fires again", sql("is_restored_copy", "EXISTS (SELECT FROM schedules)", "false"), noTasks},
		{"restore: unfinished", "a half-loaded dump counts as empty", sql("is_restored_copy", "< 2", "< 0"), noTasks},
		{"restore: restart", "a restored dump passes for a restart", sql("reopen_after_restart", " OR is_restored_copy()", ""), closed},
		{"restore: synchronous", "a standby rules out the loss of a dump", sql("contract_state", "'-copy'", "''"), closed},
		{
			"restore: template", "the first task closes the gate of an empty clone",
			sql("require_known_database", ", database_oid = live_database()", ""), store("TestEmptyCopyStaysOpenAfterItsFirstTask"),
		},
		{
			"platform: declared late", "a durability that is declared after a failover rules out its loss",
			sql("set_durability", "PERFORM require_known_database();", "NULL;"), store("TestDurabilityCannotBeRaisedAfterAFailover"),
		},
		{
			"platform: drained late", "a gate that is closed after a failover rules out its loss",
			sql("mark_drained", "PERFORM require_known_database();", ""), store("TestGateCannotBeDrainedAfterAFailover"),
		},
		{
			"platform: heartbeat", "calls are sent while no heartbeat could reveal their loss",
			sql("enter_gate", "v_durability <> 'asynchronous'", "v_durability = 'synchronous'"), store("TestPlatformDurabilityClaimsWithARecentHeartbeatAndNoStandby"),
		},
		{
			"platform: claims", "a claim outlasts a loss",
			sql("start_incarnation", " AND NOT p_lost", ""), store("TestOnlyALosslessFailoverOfThePlatformKeepsClaims"),
		},
		{"restore: digest", "an id with another digest proves an effect", sql("id_names_request", "= left(p.request_digest, 10)", "IS NOT NULL"), derived},
		{"restore: amendment", "the id of an amended call proves an effect", anyID("p.effect_version = 1"), derived},
		{"restore: hidden argument", "an id without a hidden argument proves an effect", anyID("p.capabilities #> '{hidden,request}' IS NULL"), derived},
		{"restore: encrypted argument", "an id without an encrypted argument proves an effect", sql("id_names_request", `"request"`, `"none"`), derived},

		// The model of a restore must find these faults, in itself or in the SQL that it replays.
		{
			"restore model: key's expiry", "a call is sent after its lost key has expired",
			inModel("hold.go", "earliest := row{keyLeft: loss.lostKeyLeft}", "earliest := row{keyLeft: s.retention}"), model,
		},
		{
			"restore model: early lookup", "a lookup ends before it can see the lost request",
			inModel("hold.go", "reply == absent && w.lostSendsLeft > 0", "false"), model,
		},
		{
			"restore model: busy family", "the confirmation releases a task that is not idle",
			inModel("task.go", "w.inRecovery = !w.task.isIdle()", "w.inRecovery = false"), model,
		},
		{
			"restore model: early timeout", "a wait times out before its signal is repeated",
			inModel("task.go", " && w.stage != awaitingInputs\n", "\n"), model,
		},
		{
			"restore model: endless recovery", "a finished task stays in the recovery",
			inModel("task.go", "w.inRecovery = w.inRecovery && w.task.phase != ended", "_ = w"), model,
		},
		{
			"restore model: key's expiry in SQL", "the retention of a lost key counts from now",
			sql("key_protects_until", "greatest(p_loss.since, v_run.created_at)", "now()"), replay,
		},
		{
			"restore model: early lookup in SQL", "an inconclusive lookup lifts its hold",
			sql("record_lookup", "NOT p_conclusive", "false"), replay,
		},
		{
			"restore model: overdue wait", "a task whose timeout may have fired counts as idle",
			sql("run_lag", "wait_timeout(p.run_id) <= upper(lost_period())", "false"), replay,
		},
		{
			"restore model: expired key offered", "send is offered after the lost key has expired",
			sql("call_question", "lost_key_expiry(p) > now()", "lost_key_expiry(p) IS NOT NULL"), replay,
		},
		{
			"restore model: rejected repeat", "a rejection fails a call whose lost send took effect",
			sql("write_results", "has_hold(p_results[i].operation_id, 'failover')", "false"), replay,
		},
	}
}
