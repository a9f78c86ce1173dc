package main

// undoing lists the guards of undos and retries.
func undoing() []mutant {
	without := func(in, condition string) []edit { return sql(in, condition, "false") }
	return []mutant{
		{
			"undo: settled", "an effect is undone by hand while its compensation is live",
			without("lock_undoable_effect", "task_is_live(v_task)"), store("TestFailedUndoHasThreeExits"),
		},
		{
			"undo: amended", "the original amount of an amended call is refunded",
			without("hold_outdated_request", "undoes_amended(v_op)"), store("TestRequestsThatPredateAnAmendmentAwaitApproval"),
		},
		{
			"undo: order", "a parent is undone before its child",
			sql("undoes_in_order", "r.status IN ('failed','cancelled')", "false"), store("TestChildrenAreUndoneFirstAndTheKeyIsKept"),
		},
		{
			"undo: late child", "a child that succeeds during its parent's end keeps its effects",
			[]edit{{old: "x.kind = 'ended'", new: "false"}},
			store("TestChildThatSucceedsDuringItsParentsEndIsUndone"),
		},
		{
			"undo: late child's retry", "a retry reuses a late child that is undone",
			without("compensation_cause", "t.compensates = p_run"), store("TestNoRetryReusesALateChildThatWasUndone"),
		},
		{
			"undo: retry", "a retry builds on an effect that is undone",
			without("undo_refusal", "run_task(compensation_cause(e.taken_by)) = ANY (v_above)"), store("TestNoRetryBuildsOnAnUndoneEffect"),
		},
	}
}

// deciding lists the guards that keep an undo from starting without a decision.
func deciding() []mutant {
	without := func(in, condition string) []edit { return sql(in, condition, "false") }
	return []mutant{
		{
			"undo: crash", "a run that keeps killing its worker is undone",
			without("block_exhausted", "has_undos_at_stake(x.run_id, '')"), store("TestCrashesBlockARunOnlyIfItsFailureCouldUndo"),
		},
		{
			"undo: crash while retrying", "a retrying run kills workers without limit",
			without("block_exhausted", "e.crashed"), store("TestOneLostLeaseDuringRetriesNeedsNoOperator"),
		},
		{
			"undo: continued crashes", "one continued run kills the others again",
			without("next_suspect", "(last_attempt_end(l.run_id)).needs_operator"), store("TestContinuedRunsAreTriedOneAtATime"),
		},
		{
			"undo: kept", "a cancellation that keeps the effects undoes them",
			without("start_compensations", "keep_effects(v_run.run_id, p_at)"), store("TestEffectsAreKeptHoweverADescendantEnds"),
		},
		{
			"undo: kept job", "the remote job of a run with kept effects is cancelled",
			without("cancel_refusal", "keeps_effect(p.operation_id)"), store("TestKeptJobIsNotCancelled"),
		},
		{
			"undo: kept before a retry", "an old cancellation gives up the undos of a retried child",
			without("keeping_cancel", "r.task_id = ANY (v_below)"), store("TestRetryKeepsOldEffectsAndUndoesNewOnes"),
		},
		{
			"undo: independent", "a refused undo stops those of independent siblings",
			without("request_independent_undos", "j.payload -> 'child' ? 'independent_undo'"), store("TestRefusedUndoDelaysNoIndependentSibling"),
		},
	}
}
