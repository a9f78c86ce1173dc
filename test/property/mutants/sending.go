package main

// sending lists each refusal of the send fence, and the guards that give it its holds.
func sending() []mutant {
	first, resend := store("TestSendFenceDecidesEveryFirstSend"), store("TestSendFenceRefusesResendsThatTheKeyWouldAllow")
	byClass, byKey := store("TestResendIsGrantedOnlyIfItCannotDuplicateAnEffect"), store("TestOnlySurvivorsAndPlanStepsPassOnTheirKey")
	unaccounted := store("TestUnaccountedEffectHoldsItsFamilyPastTheRelease")
	without := func(condition string) []edit { return sql("send_fence", condition, "false") }
	return []mutant{
		{"send fence: status", "a cancelled operation is claimed", without("p.status NOT IN ('prepared','unknown')"), first},
		{"send fence: approval", "an operation is sent unapproved", without("p.hold IS NOT NULL"), first},
		{"send fence: hold", "a held operation is resent", without("p_held_from <= p_until"), resend},
		{
			"send fence: later hold", "a key expires during the claim",
			sql("send_fence", "p_held_from <= p_until", "p_held_from <= p_at"), first,
		},
		{"send fence: deadline", "a first send follows the run's deadline", without("p_run_live IS NOT TRUE"), first},
		{"send fence: ended run", "a cancelled run's operation is resent", without("NOT leasehold.outlives_run(p)"), byClass},
		{"send fence: expiry", "an expired approval is used", without("p.approved_until <= p_at"), first},
		{"send fence: in flight", "two attempts overlap", without("leasehold.resend_from(p) > p_at"), byClass},
		{"send fence: callback", "a confirmed effect is resent", without("leasehold.called_back(p.operation_id, 'succeeded')"), resend},
		{"send fence: pause", "a paused tool gets a resend", without("leasehold.is_paused(p, p_at)"), resend},
		{"send fence: settled", "a compensated operation is resent", without("p.settled_at IS NOT NULL"), resend},
		{"send fence: conflict", "another request's key is used", without("leasehold.last_basis(p.operation_id) = 'key_conflict'"), byClass},
		{
			"send fence: class", "a tool that cannot deduplicate gets a resend",
			sql("send_fence", "'the tool cannot recognise a repeated request'", "NULL"), byClass,
		},
		{"send fence: retention", "a forgotten key is resent", without("NOT leasehold.deduplicates_at(p, p_until)"), byClass},
		{
			"lost history: release", "a release also approves",
			sql("release_operation", "'{failover}'", "'{failover,approval}'"), store("TestEachHoldIsLiftedOnItsOwn"),
		},
		{
			"lost history: key", "a call that code has chosen passes on its key",
			sql("key_protects_until", "  RETURN '-infinity';", "  RETURN 'infinity';"), byKey,
		},
		{
			"lost history: evidence", "\"not executed\" from before the loss counts",
			sql("none_executed", "has_hold(p_operation, 'failover')", "false"), store("TestNotExecutedBeforeALossProvesNothing"),
		},
		{
			"lost history: cancel", "a call that may have been sent is reported as unsent",
			sql("cancel_prepared", "withdraw_possible_sends(p_runs, NULL, p_at)", "NULL"), store("TestCallThatMayHaveBeenSentIsNotCancelled"),
		},
		{
			"lost history: undo", "an undo gets a new id",
			sql("start_compensations", "compensation_run_id(v_run.run_id)", "new_run_id()"),
			store("TestUndoIsHeldAndNamedByWhatItUndoes"),
		},
		{
			"lost history: audit", "a release sends what an audit has found",
			sql("failover_hold_start", "has_lost_effects(p.run_id)", "false"), unaccounted,
		},
		{
			"lost history: proof", "another request's effect is recorded",
			sql("is_same_call", "has_fixed_request(p)", "true"), unaccounted,
		},
	}
}
