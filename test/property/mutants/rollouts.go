package main

// rollouts lists the guards against a process with an older configuration.
func rollouts() []mutant {
	approval := store("TestReportedApprovalHoldsQueuedAndNewCalls")
	return []mutant{
		{
			"rollout: queued call", "a queued call misses a new approval",
			sql("send_fence", "leasehold.lacks_rules(p.capabilities, p_required, false)", "false"), approval,
		},
		{
			"rollout: resend", "a call is resent with another key",
			sql("send_fence", "leasehold.sender_differs(p.operation_id)", "false"),
			store("TestSenderWithOtherSettingsNeitherResendsNorProvesAbsence"),
		},
		{
			"rollout: refused call", "a call that was turned away misses a new approval",
			sql("send_fence", "leasehold.missed_guard(p, p_required) IS NOT NULL", "false"),
			store("TestUnexecutedCallNeedsAnOperatorAfterANewApproval"),
		},
		{
			"rollout: dispute", "one process's window stops the calls of others",
			sql("decide_repeat", "v_rules.shortest_window IS NOT NULL", "false"), store("TestDisputedWindowHoldsARepeatUntilProcessesAgree"),
		},
		{
			"rollout: data rule", "a sender stores a field that others protect",
			sql("lacks_data_rule", "IS FALSE", "AND false"), store("TestSenderWithoutADataRuleTakesNoWorkOfTheTool"),
		},
		{
			"rollout: outage", "a rule lapses while no process can report",
			sql("lapse_reports", "'15 seconds'", "'1 day'"), store("TestRuleLapsesOnlyAfterOthersHaveReportedWithoutIt"),
		},
		{
			"rollout: signature", "a Python app of another release drops a field",
			[]edit{{file: "pkg/tools/httptool/python.go", old: `req.Signature != ""`, new: "false"}},
			test{"./pkg/tools/httptool", "TestPythonCallAndLookupPassTheCallersSignature"},
		},
		{
			"rollout: amendment", "a call that may have been executed is amended and sent again",
			sql("is_turned_away", "none_executed(p.operation_id)", "true"),
			store("TestAmendReplacesAnUnknownOperationOnlyIfAnAppExecutedNoAttempt"),
		},
		{
			"rollout: retention", "an old reconciler purges what a new one keeps",
			sql("reported_retention", "is_reconciler(p_actor)", "false"), store("TestReconcilerDeletesOnlyWhatAllReportsAllow"),
		},
	}
}
