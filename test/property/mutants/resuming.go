package main

// resuming lists the guards of resumable calls, apart from those that the model checks.
func resuming() []mutant {
	const (
		renewalGo = "pkg/internal/sending/renewal.go"
		resendGo  = "pkg/reconciler/resend.go"
		functool  = "pkg/tools/functool/"
	)
	code := func(file, old, with string) []edit { return []edit{{file: file, old: old, new: with}} }
	sender := func(name string) test { return test{"./pkg/internal/sending", name} }
	inbox := test{"./pkg/reconciler", "TestOnlyAResumableCallThatGetsNowhereEntersTheInbox"}
	holder, crashing := store("TestOnlyTheHolderOfAClaimOrGrantRenewsIt"), store("TestCallThatKeepsCrashingWaitsForAnOperator")
	loss := store("TestResumableCallsWaitForTheHeartbeatAfterALoss")
	return []mutant{
		{
			"resume: trust", "a call goes on after its claim may have expired",
			code(renewalGo, "= requested.Elapsed", "= protocol.Now().Elapsed; _ = requested"), sender("TestTrustEndsAMarginBeforeTheLastConfirmedRenewal"),
		},
		{"resume: refusal", "a call goes on after it has lost its claim", code(renewalGo, "n.end(err)", "_ = err"), sender("TestRefusedRenewalEndsTheCall")},
		{
			"resume: freeze", "a function that wakes sends before a timer stops it",
			code(functool+"adapter.go", "ctx = attempt.Context(ctx)", "_ = ctx"), sender("TestWakingFunctionSeesItsLostClaimBeforeAnyTimer"),
		},
		{
			"resume: hang", "a function that ignores its timeout keeps its claim",
			code(renewalGo, "n.keep(renewing, ", "_ = renewing; n.keep(work, "), sender("TestHungFunctionLosesItsClaimAtItsTimeout"),
		},
		{
			"resume: unwanted", "a cancelled run's call works on",
			code(renewalGo, "!reply.Wanted", "false"), sender("TestFunctionHearsThatItIsUnwantedAndCanCleanUp"),
		},
		{"resume: last progress", "a deploy loses progress", code(renewalGo, "!v.Status.Final() &&", "false &&"), sender("TestProgressReachesTheNextAttempt")},
		{
			"resume: secret", "progress stores a secret",
			code(functool+"resumable.go", "!bytes.Equal(secret.Tracked(ctx).JSON(value), value)", "!bytes.Equal(value, value) && secret.Tracked(ctx) != nil"),
			test{"./pkg/tools/functool", "TestSavedProgressIsSmallAndHasNoSecrets"},
		},
		{"resume: advance", "work that advances enters the inbox", code(resendGo, "if v.Advanced {", "if false {"), inbox},
		{"resume: no advance", "work that fails at one place is retried unseen", sql("write_resolutions", "r.evidence ? 'rounds'", "false"), inbox},
		{
			"resume: reservation", "a reconciler without a grant renews",
			sql("renew_claim", "sender_of(v_op, v_at)", "coalesce(v_op.reconcile_owner, v_op.dispatch_owner)"), holder,
		},
		{"resume: gate", "a call works on while dispatch is stopped", sql("renew_claim", "(p_id, true)", "(p_id, false)"), holder},
		{
			"resume: kept", "a call removes work that an operator has kept",
			sql("is_wanted", " OR keeps_effect(p.operation_id)", ""), store("TestTerminatedCallFreesItsKeysAndGetsThemBackByAResend"),
		},
		{
			"resume: stop", "a stopped call works on",
			sql("renew_claim", "stop_of(p_id) IS NOT NULL", "false"), store("TestStopOutranksACancelUntilAResend"),
		},
		{
			"resume: concurrency key", "the next task starts while a cancelled one still writes",
			sql("keeps_slot", "has_late_writes(p_run, false)", "false"), store("TestConcurrencyKeyIsKeptForALateWrite"),
		},
		{
			"resume: child's end", "a parent removes what its child's call then writes again",
			sql("child_is_stopping", "has_late_writes(r.run_id, true)", "false"), store("TestParentLearnsOfAChildsEndAfterItsResumableCalls"),
		},
		{"resume: crashes", "a call ends every reconciler in turn", sql("send_fence", "leasehold.keeps_crashing(p)", "false"), crashing},
		{"resume: crashes with progress", "it does so for ever if its progress changes", sql("keeps_crashing", " OR count(*) >= 20", ""), crashing},
		{"resume: lost first attempt", "two attempts work at once after a restore", sql("send_fence", "leasehold.lost_sends_end(p, NULL) > p_at", "false"), loss},
		{"resume: lost later attempt", "a reconciler does not wait for that attempt", sql("in_flight_until", "is_resumable(p.capabilities)", "false"), loss},
		{
			"resume: switchover", "a switchover interrupts hours of work",
			sql("start_incarnation", "NOT is_resumable(o.capabilities)", "true"), store("TestRenewedClaimSurvivesASwitchoverButNoLoss"),
		},
		{
			"resume: probe", "a tenant's calls wait for hours behind a probe",
			sql("probe_got_response", "is_resumable(o.capabilities)", "false"), store("TestFirstRenewalIsTheResponseToAProbe"),
		},
	}
}
