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
			without("undoes_in_order", "edition_of(r.journal_format) >= 2"), store("TestEdition2UndoesChildrenFirstAndKeepsTheKey"),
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
