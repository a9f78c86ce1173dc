package main

// inputs lists the guards that keep new signals and timeouts from overtaking the inputs that an operator repeats after a restore.
func inputs() []mutant {
	follow := store("TestSubmittersSignalsFollowTheRepeatedOnes")
	postponed := store("TestTimeoutOfAWaitForASignalIsPostponedUntilTheConfirmation")
	accepted := store("TestRepeatedSignalHasTheTimeOfItsFirstAcceptance")
	parent := store("TestParentWaitsForAChildThatGotItsSignalInTime")
	const waits = "EXISTS (SELECT FROM failover_tasks) AND signal_must_wait"
	return []mutant{
		{"inputs: token", "a submitter's signal overtakes a lost one", sql("send_signal", "v_waits := p_submitter;", ""), follow},
		{"inputs: transaction", "an application's signal overtakes a lost one", sql("drain_pending_signals", waits, "false AND signal_must_wait"), follow},
		{
			"inputs: other tasks", "waiting signals delay those of new tasks",
			sql("deliver_signals", waits, "false AND signal_must_wait"), store("TestWaitingSignalsDelayNoOtherTask"),
		},
		{
			"inputs: retry", "a waiting signal stays with a failed run",
			sql("retry_task", "p.task_id = p_task AND signal_must_wait", "false AND signal_must_wait"), store("TestWaitingSignalFollowsARepeatedRetry"),
		},
		{"inputs: timeout", "a wait times out before its signal is repeated", sql("refresh_queue", "postponed_timeout(q.run_id)", "NULL::timestamptz"), postponed},
		{"inputs: early poll", "a timer that fired before the recovery stays fired", sql("start_recovery", "PERFORM recall_timeouts() WHERE p_defer_success;", ""), postponed},
		{
			"inputs: overlapping poll", "a poll fires a timer during the acknowledgement",
			sql("refresh_queue", "(SELECT sees_passable_gate())", "true"), store("TestPollThatOverlapsTheAcknowledgementFiresNoTimer"),
		},
		{"inputs: idle", "a family is released although its timeout may have fired", sql("run_lag", "wait_timeout(p.run_id) <= upper(lost_period())", "false"), postponed},
		{"inputs: time", "a repeated signal is late", sql("send_signal", "coalesce(v_at, clock_timestamp())", "clock_timestamp()"), accepted},
		{
			"inputs: survivor", "a signal that has survived is stored again",
			sql("send_signal", "signal_time(task_id, p_name, NULL, p_accepted_at) IS NOT NULL", "false"), store("TestSignalWithAStoredTimeIsADuplicate"),
		},
		{"inputs: guess", "the time of a signal is guessed where it decides", sql("send_signal", "needs_signal_time(v_id, p_name, v_at)", "false"), accepted},
		{
			"inputs: heartbeat", "a signal counts as in time because the heartbeats had stopped",
			sql("note_repeated_signal", "assumed_in_time = true", "assumed_in_time = false"), store("TestTimingIsUncertainIfOnlyTheHeartbeatPutsASignalInTime"),
		},
		{"inputs: parent", "a parent times out while the recovery holds its child", sql("postponed_timeout", "'{moving,asked,stopped}'", "'{}'"), parent},
		{"inputs: child's end", "a child that the recovery has held is late", sql("relay_child_updates", "timely_event_below(a.target)", "NULL::timestamptz"), parent},
		{
			"inputs: send", "a call of another path may be sent on its key",
			sql("call_question", "timing_is_uncertain(root_task(p.run_id))", "false"), store("TestSendIsNotOfferedIfTimingMayHaveChangedThePath"),
		},
	}
}
