package main

// modelled lists the faults that the protocol's model must find. It calls the Go code, and its replay checks the SQL.
func modelled() []mutant {
	const convergeGo = "pkg/tools/converge.go"
	model := test{"./test/property/spec", "TestLedgerKeepsItsPropertiesInDepth"}
	replay := test{"./test/property/spec", "TestSQLFollowsTheModel"}
	replace := func(file, old, with string) []edit { return []edit{{file: file, old: old, new: with}} }

	return []mutant{
		{"overlap: live sender", "a resend overtakes a live claim", sql("resend_from", "p.last_send_until", "p.created_at"), replay},
		{"overlap: verdict", "a verdict overtakes an earlier attempt", sql("attempt_windows", "greatest(earlier_until, v_until)", "v_until"), replay},
		{"overlap: rejection", "a rejection covers an attempt that arrives later", sql("rejection_covers_all", "r.overlapped IS NOT TRUE", "true"), replay},
		{"overlap: success", "the next step overtakes an unanswered attempt", sql("success_from", "<= 1", "<= 9"), replay},
		{"overlap: undo", "an undo overtakes an earlier attempt", sql("read_compensated", "o.attempts > 1", "false"), replay},
		{
			"model: key's margin", "a slow resend is executed after its key has expired",
			replace("pkg/tools/legality.go", "max(c.Retention()/10, c.MaxRequest())", "c.Retention()/10"), model,
		},
		{
			"model: key's margin in SQL", "the database grants that resend",
			sql("resend_until", "greatest(v_retention / 10, max_request_of(p))", "v_retention / 10"), replay,
		},
		{
			"model: newer once_within", "one authorization lets every resend skip once_within",
			sql("missed_guard", "resend_authorized(p.operation_id, p.revision) IS NOT TRUE",
				"NOT EXISTS (SELECT FROM operation_journal j WHERE j.operation_id = p.operation_id AND j.kind = 'authorize')"), replay,
		},
		{
			"model: earlier rejection", "a query fails a call whose resend is in flight",
			replace(convergeGo, "!f.CoversAll && !c.ReadOnly && f.windowLeft() > 0", "false"), model,
		},
		{
			"model: inconclusive cancellation", "an old rejection counts as the response to a cancellation",
			replace(resolutionGo, "open.Basis = tools.Unknown", "open.Basis = stored"), model,
		},
		{
			"model: operator's success", "an operator confirms an effect that is being cancelled",
			sql("effect_may_change", "cancel_requested(p.operation_id)", "false"), replay,
		},
		{
			"model: refused resend", "an authorized resend is refused for ever, outside the inbox",
			replace(convergeGo, "f.Authorized && s.Do == ActionResend", "false"), model,
		},
		{
			"model: slow service", "an error ends the window of a long call early",
			replace(resolutionGo, "acts := max(a.MaxRequest(), a.Timeout)", "acts := min(a.MaxRequest(), a.UsualTTL)"), model,
		},
		{
			"model: resend after an undo", "a resend creates an effect again that was undone",
			replace(convergeGo, "f.Delivered > 1", "false"), model,
		},
		{
			"model: lag after a cancellation", "a lagging query confirms an effect that was cancelled",
			replace(convergeGo, "f.Cancelling && f.windowLeft() > 0", "f.Cancelling && f.ResendAfter > 0"), model,
		},
		{
			"model: accepted job", "the absence of an accepted job counts as proof",
			sql("reliable_capabilities", "seen_accepted(p.operation_id)", "false"), replay,
		},
		{
			"model: deleted job", "a job starts again after its service has deleted the record",
			sql("resend_until", "seen_accepted(p.operation_id)", "false"), replay,
		},
		{
			"model: late success", "a resumable call succeeds by a late response, while a later attempt rewrites its work",
			replace("test/property/spec/verdict.go", "s.renews() && number < r.granted", "false"), model,
		},
		{
			"model: late success in SQL", "the database trusts that response",
			sql("store_evidence", "is_resumable(o.capabilities) AND", "false AND"), replay,
		},
		{
			"model: resend after a stop", "a stopped call gets another attempt",
			replace("test/property/spec/fence.go", "case r.stopped:", "case false:"), model,
		},
		{
			"model: resend after a stop in SQL", "the database grants that attempt",
			sql("send_fence", "leasehold.stop_of(p.operation_id) IS NOT NULL", "false"), replay,
		},
		{
			"model: resend after a late success", "the database grants an attempt that spoils finished work",
			sql("send_fence", "leasehold.seen_succeeded(p.operation_id)", "false"), replay,
		},
		{
			"model: revived claim", "a frozen function goes on after an operator has removed its work",
			replace("test/property/spec/renewal.go", " || c.claimLeft == 0 {", " {"), model,
		},
		{
			"model: revived claim in SQL", "the database renews a claim that has expired",
			sql("renew_claim", "sender_of(v_op, v_at)", "sender_of(v_op, '-infinity')"), replay,
		},
		{
			"model: deleted job in Go", "a reconciler asks to resend a job whose record may have been deleted",
			replace(convergeGo, " && !f.MayForgetID", ""),
			test{"./pkg/tools", "TestConvergeOnlyPollsAJobWhoseIDMayBeForgotten"},
		},
	}
}
