package main

// family lists the guards of the signals between a parent and its children.
func family() []mutant {
	const sendGo = "pkg/workflow/send.go"
	kept := store("TestRetryKeepsOnlyTheFamilysSignals")
	during := store("TestFamilySignalThatCommitsDuringARetryFollowsIt")
	fresh := store("TestFreshRetryAfterAFamilySignalNeedsRepeatEffects")
	limit := store("TestUndeliveredSignalsCountTowardsTheLimitOfALiveReceiver")
	recovering := store("TestFamilySignalFlowsDuringARecoveryAndMakesItsOrderUncertain")
	deploy := test{"./pkg/workflow", "TestDeployThatWouldChangeOrRepeatASignalBlocksTheRun"}
	return []mutant{
		{
			"family: stranger", "a workflow signals a task of another family",
			sql("send_family_signal", "is_child_of(v_task, p_run)", "true"), store("TestSignalOfAWorkflowStaysInItsFamilyAndNeedsTheLease"),
		},
		{
			"family: answer", "a workflow answers a question",
			sql("drain_pending_signals", "from_submitter := true", "from_submitter := false"), store("TestFamilySignalWakesItsReceiverAndCannotAnswer"),
		},
		{"family: limit", "undelivered signals overfill a mailbox", sql("send_family_signal", "p.task_id = v_task AND", "false AND"), limit},
		{"family: ended receiver", "a child stops because its ended parent does not listen", sql("send_family_signal", "worker_leases l", "agent_runs l"), limit},
		{
			"family: end first", "a parent learns of a child's end before its last signal",
			sql("relay_child_updates", "s.sender_run IS NOT NULL", "false"), store("TestChildsEndIsNeverVisibleBeforeItsSignal"),
		},
		{"family: retry", "a retry loses a child's signal", sql("retry_task", "PERFORM keep_family_signals(v_old.run_id, v_new);", ""), kept},
		{"family: client's signal", "a retry keeps a client's signal unasked", sql("keep_family_signals", " AND e.sender_run IS NOT NULL", ""), kept},
		{"family: replaced child", "a fresh run gets a signal from both the old and the new child", sql("keep_family_signals", " AND NOT sender_is_replaced(e.task_id, e.sender_run)", ""), kept},
		{"family: keep-signals", "--keep-signals keeps the signal of a replaced child", sql("keep_signals", " AND e.sender_run IS NULL", ""), kept},
		{"family: during a retry", "a signal that commits during a retry is lost", sql("signal_target", "p_sender IS NULL OR", "true OR"), during},
		{"family: during a fresh retry", "the late signal of a replaced child reaches the fresh run", sql("signal_target", " OR sender_is_replaced(p_task, p_sender)", ""), during},
		{
			"family: resumed child", "a child that its parent resumes loses a signal",
			sql("move_child", "PERFORM keep_family_signals(v_run, v_new);", ""), store("TestRetriedChildKeepsItsParentsSignal"),
		},
		{
			"family: earlier child", "a fresh retry loses the signal of a child that it does not start again",
			sql("sender_is_replaced", "line_of(v_starter) <> ALL (earlier_lines(v_active))", "true"), store("TestSignalFromBeforeContinueAsNewSurvivesAFreshRetry"),
		},
		{"family: fresh sender", "a fresh retry sends a signal again unasked", sql("has_family_signals", "event_action(j.payload) = 'send'", "false"), fresh},
		{"family: fresh receiver", "a fresh retry forgets a received signal unasked", sql("has_family_signals", "::bigint) IS NOT NULL", "::bigint) IS NOT NULL AND false"), fresh},
		{
			"family: parent acted", "a child is retried although its parent has reported the failure in a signal",
			sql("outcome_handled", " OR j.payload ? 'send'", ""), store("TestRetryOfAChildIsRefusedIfItsParentMayHaveActed"),
		},
		{
			"family: unclear", "a retry repeats a step although a signal may have reported its failure",
			sql("recorded_steps", " OR e.payload ? 'send'", ""), store("TestFailureBeforeASignalIsUnclearToARetry"),
		},
		{
			"family: release", "a family is released although an undelivered signal leads to a lost call",
			sql("lagging_families", "s.sender_run IS NOT NULL", "false"), store("TestReleaseLeavesOutAFamilyWithAnUndeliveredSignal"),
		},
		{"family: repeated time", "a family's signal makes the repeated ones late", sql("repeated_signal_time", " AND e.sender_run IS NULL", ""), recovering},
		{"family: key", "a call is sent on its key although signals may have swapped", sql("key_covers_call", " OR j.payload ? 'send'", ""), recovering},
		{"family: race", "swapped signals do not count as a race", sql("raced_since_loss", "{select,send}", "{select}"), recovering},
		{
			"family: held child", "the signal of a child that the recovery has held is late",
			sql("drain_pending_signals", "timely_event_below(p_run)", "NULL::timestamptz"), store("TestChildThatWasPaidInTimeSignalsInTimeAfterARestore"),
		},
		{"family: changed signal", "a deploy changes a sent signal unnoticed", []edit{{file: sendGo, old: "if *done.Send == to && (", new: "if *done.Send == to || ("}}, deploy},
		{
			"family: final error", "a step runs again although a signal has reported its failure",
			[]edit{{file: sendGo, old: "r.actions++\n\t\tr.sequels.count++", new: ""}},
			test{"./pkg/workflow", "TestSignalAfterAnErrorMakesThatErrorFinal"},
		},
	}
}
