package main

// compensations: what an ended run has left to undo.
func compensations() []mutant {
	const compensationSQL = "migrations/functions/compensation.sql"
	ended := store("TestTheEndOfARunNamesTheEffectsToUndoTheLastOneFirst")
	return []mutant{
		{
			"compensation: failed run", "the effects of a failed run stay",
			[]edit{{file: runSQL, old: "        PERFORM compensate_runs(v_ending, v_at);", new: "        NULL;"}},
			ended,
		},
		{
			"compensation: cancelled run", "the effects of a cancelled run stay",
			[]edit{{file: taskSQL, old: "  PERFORM compensate_runs(ARRAY[p_run], v_at);\n"}},
			ended,
		},
		{
			"compensation: exhausted run", "the effects of a run that used up its attempts stay",
			[]edit{{file: exhaustionSQL, old: "  PERFORM compensate_runs(p_run, p_at);\n"}},
			store("TestARunThatUsedUpItsAttemptsLeavesItsEffectsToBeUndone"),
		},
		{
			"compensation: settled meanwhile", "what a person makes good while it is being undone is undone once more",
			[]edit{{file: compensationSQL, old: "CASE WHEN o.settled_at IS NOT NULL THEN 'cancelled' ELSE o.status END", new: "o.status"}},
			store("TestWhileEffectsAreUndoneTheirTaskIsNotRetriedAndWhatIsSettledMeanwhileIsLeftOut"),
		},
		{
			"compensation: retry", "a task is tried again while its effects are being undone",
			[]edit{{file: taskSQL, old: "IF refuses_retry(v_old.run_id, p_fresh) IS NOT NULL THEN", new: "IF false THEN"}},
			store("TestWhileEffectsAreUndoneTheirTaskIsNotRetriedAndWhatIsSettledMeanwhileIsLeftOut"),
		},
		{
			"compensation: order", "effects are undone in the order in which they were caused",
			[]edit{{file: compensationSQL, old: "ORDER BY c.place DESC)", new: "ORDER BY c.place)"}},
			ended,
		},
		{
			"compensation: in doubt", "an effect that turns out to exist is never undone",
			[]edit{{file: compensationSQL, old: "o.status IN ('succeeded','dispatching','unknown')", new: "o.status = 'succeeded'"}},
			ended,
		},
		{
			"compensation: amended", "an effect is not undone since its request was amended",
			[]edit{{file: compensationSQL, old: "o.operation_id = amended_to(r.operation_id)", new: "o.operation_id = r.operation_id"}},
			store("TestWhatUndoesARequestUndoesWhatItWasAmendedTo"),
		},
		{
			"compensation: settled", "what a person has made good is undone once more",
			[]edit{{file: compensationSQL, old: " AND o.settled_at IS NULL"}},
			store("TestWhatAPersonHasMadeGoodIsNotUndoneOnceMore"),
		},
	}
}
