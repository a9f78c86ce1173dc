package main

// attempts lists the guards of long calls and of capabilities.attempts.
func attempts() []mutant {
	const (
		endingGo = "pkg/internal/sending/ending.go"
		readsGo  = "pkg/internal/sending/reads.go"
	)
	code := func(file, old, replacement string) []edit { return []edit{{file: file, old: old, new: replacement}} }
	without := func(condition string) []edit { return sql("may_resend_absent", condition, "true") }
	fence := store("TestAbsentCallIsResentOnlyWithAFreshProof")
	window := test{"./pkg/internal/sending", "TestLongCallRecordsHowLongItCanStillAct"}
	text := test{"./pkg/internal/sending", "TestLastErrorOfAReadHasItsTextUnlessAPolicyApplies"}
	long := test{"./pkg/reconciler", "TestLongCallOutlastsTheUsualClaimAndADrain"}
	outage := test{"./pkg/reconciler", "TestReadsAreNotRejectedInAnOutage"}
	audit := failover("TestAuditAcceptsNoAbsenceWhileALongCallMayRun")
	return []mutant{
		{"attempts: proof", "a write is resent without a query", without("has_absence_proof(p)"), fence},
		{"attempts: rejection", "a rejected write is resent", without("last_basis(p.operation_id) <> 'rejected'"), fence},
		{"attempts: late success", "a confirmed effect is resent", without("absence_is_proven(p, p_at)"), store("TestLateSuccessVoidsAProofOfAbsence")},
		{"attempts: limit", "a write is resent for ever", sql("may_resend_absent", "delivered_attempts(p.operation_id)", "0"), fence},
		{"attempts: early query", "a query proves absence while the call runs", sql("record_absence", "(v_op, p_asked)", "(v_op, v_at)"), fence},
		{"attempts: old proof", "a proof outlives its round", sql("has_absence_proof", "j.owner = p.reconcile_owner", "true"), fence},
		{
			"attempts: new approval", "a resend skips a new approval",
			sql("missed_guard", "has_no_effect(", "none_executed("), fence,
		},
		{
			"attempts: withdrawn", "a reconciler uses attempts that its entry no longer has",
			sql("reliable_capabilities", "NOT last_promises(p) ? 'attempts'", "false"), fence,
		},
		{
			"attempts: later attempt", "a proof of absence covers the resend after it",
			sql("rejection_covers_all", "j.revision >= d.revision", "true"), store("TestProofOfAbsenceCoversNoLaterAttempt"),
		},
		{
			"attempts: outage begins", "an outage that begins during a read's last attempt fails it", code(readsGo, " || past.InOutage", ""),
			test{"./pkg/reconciler", "TestReadIsNotRejectedIfAnOutageBeginsDuringItsLastAttempt"},
		},
		{"attempts: outage ends", "an error from an outage that has just ended fails a read", code("pkg/reconciler/resend.go", "if !inOutage {", "if _ = inOutage; true {"), outage},
		{"attempts: pause", "failing reads pause nothing", code("pkg/internal/sending/outage.go", "return attempt <= 1", "return false"), outage},
		{
			"attempts: errors", "a refused attempt counts as a read's error",
			code(readsGo, " || past.Errors+1 < tool.Capabilities.Attempts", ""),
			test{"./pkg/reconciler", "TestAttemptsEndACallWithoutAnOperator"},
		},
		{"attempts: timeout", "a timeout fails a read", code(readsGo, "|| isBug(ended)", `|| ended != ""`), text},
		{"attempts: data policy", "protected evidence is copied to a result", code(readsGo, "tool.Guard == nil", "true"), text},
		{"long call: timeout", "a function that timed out counts as ended", code(endingGo, "took >= timeout", "false"), window},
		{"long call: cancellation", "a cancelled function counts as ended", code(endingGo, "ctx.Err() != nil, ", ""), window},
		{"long call: usual window", "a long claim shortens the usual window", code(resolutionGo, "max(0, a.UsualTTL-a.Took) + ", ""), window},
		{
			"long call: proxy", "a proxy's error counts as the function's end",
			code("pkg/tools/httptool/ending.go", `case "raised":`, `case "raised", "":`),
			test{"./pkg/tools/httptool", "TestOnlyTheToolItselfEndsACallWithAnError"},
		},
		{
			"long call: max_request", "a sender overrides another process's longer max_request",
			sql("send_window_end", ">= v_max_request", "IS NOT NULL"), store("TestSenderOfALongCallEndsItsWindow"),
		},
		{
			"long call: lost query", "an audit finds nothing while a lost call runs",
			sql("lost_sends_end", "greatest(capability_ms(p.capabilities, 'max_", "least(capability_ms(p.capabilities, 'max_"), audit,
		},
		{"long call: lost list", "an audit lists nothing while a lost call runs", code("internal/failover/audit/lookup.go", "&& l.mayOutlastList()", "&& false"), audit},
		{
			"long call: error", "a call is resent while its service still works",
			code(resolutionGo, "a.Response == tools.NotSent ||", "a.Response == tools.Unknown ||"), window,
		},
		{"long call: claim", "a call outlasts its claim", code("pkg/dispatcher/claim.go", "TTL: length", "TTL: d.cfg.ClaimTTL"), long},
		{"long call: grant", "a resend outlasts its grant", code("pkg/reconciler/resend.go", "ClaimLength(rd.tool,", "ClaimLength(tools.Tool{},"), long},
		{"long call: drain", "a restart cuts a long call off", code("pkg/internal/sending/callgroup.go", "g.longCallsLeft()+", ""), long},
		{
			"long call: query", "a slow tool is never queried",
			code("pkg/internal/sending/call.go", "kind != forQuery && ", ""),
			test{"./pkg/reconciler", "TestQueryOfALongToolStartsWithinTheUsualClaim"},
		},
	}
}
