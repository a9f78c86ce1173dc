package main

// retention lists the guards of a purge: it spares open work, and keeps what stops a repeat or a leak.
func retention() []mutant {
	return []mutant{
		{
			"purge: record", "a purged task runs again when it is resubmitted",
			[]edit{{in: function("purge_runs"), old: "needs_record(v_run.task_id)", new: "false"}},
			store("TestPurgeLeavesOnlyTheRecordOfTheRoot"),
		},
		{
			"purge: record of an erasure", "an erased task runs again when it is resubmitted",
			[]edit{{in: function("erase_task"), old: "v_found.runs, ARRAY[p_task])", new: "v_found.runs, '{}')"}},
			store("TestPurgeLeavesOnlyTheRecordOfTheRoot"),
		},
		{
			"purge: kept intent", "an intent is deleted inside its window",
			[]edit{{in: function("keep_intents"), old: " AND i.expires_at IS NULL"}},
			store("TestPurgedIntentStopsRepeatsInsideItsWindow"),
		},
		{
			"purge: purged holder", "the intent of a purged operation stops no repeat",
			[]edit{{in: function("intent_holder"), old: "v_turn.succeeded_at +", through: "> p_at", new: "false"}},
			store("TestPurgedIntentStopsRepeatsInsideItsWindow"),
		},
		{
			"purge: open operation", "a family is purged while one of its operations is open",
			[]edit{{in: function("open_work"), old: "o.status NOT IN ('succeeded','failed_final','cancelled')", new: "false"}},
			store("TestPurgeKeepsOpenWorkAndGivesTheReason"),
		},
		{
			"purge: failed compensation", "a family is purged although its compensation has failed",
			[]edit{{in: function("open_work"), old: "undo_is_unfinished(u.compensates)", new: "false"}},
			store("TestPurgeKeepsOpenWorkAndGivesTheReason"),
		},
		{
			"purge: late evidence", "a family is purged while a tool may still respond",
			[]edit{{in: function("open_work"), old: "evidence_ends_at(o) > p_at", new: "false"}},
			store("TestPurgeKeepsOpenWorkAndGivesTheReason"),
		},
		{
			"purge: contradiction", "a family is purged with an unacknowledged contradiction",
			[]edit{{in: function("open_work"), old: "unseen_contradictions(c.operation_id) > 0", new: "false"}},
			store("TestPurgeKeepsOpenWorkAndGivesTheReason"),
		},
		{
			"purge: inherited compensation", "a live chain loses a compensation that it may still need",
			[]edit{{in: function("purge_refusal"), old: "has_inherited_compensation(p_runs)", new: "false"}},
			store("TestPurgeOfALiveChainKeepsWhatItsLaterRunsNeed"),
		},
		{
			"purge: export", "a task is purged before a required export holds it",
			[]edit{{in: function("purge_refusal"), old: "p_export[v_run.rule]", new: "false"}},
			store("TestRequireExportPurgesOnlyWhatIsRecorded"),
		},
		{
			"purge: signal key", "a chain accepts a signal again after the run that received it is purged",
			[]edit{{in: function("mark_survivors"), old: "e.key IS NOT NULL AND e.received", new: "false"}},
			store("TestPurgeOfALiveChainKeepsWhatItsLaterRunsNeed"),
		},
		{
			"purge: masked chain", "a chain shows copies of the hidden fields of its purged runs",
			[]edit{{in: function("mark_survivors"), old: "v_hidden := v_hidden || v_chain.task_id;", new: "NULL;"}},
			store("TestChainStaysMaskedAfterItsHiddenFieldsArePurged"),
		},
		{
			"purge: masked repeat", "a repeat shows the hidden fields of its purged holder",
			[]edit{{in: function("mark_survivors"), old: "i.repeats = ANY (p_ops)", new: "false"}},
			store("TestRepeatStaysMaskedAfterItsHolderIsPurged"),
		},
	}
}
