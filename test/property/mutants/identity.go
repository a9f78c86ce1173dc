package main

const repeatSQL = "migrations/functions/repeat.sql"

// identity lists the guards of invariant 3: one business intent keeps one operation_id, across retry,
// replay and takeover.
func identity() []mutant {
	return []mutant{
		{
			"plan: intent", "an operation id is registered for a different request",
			[]edit{{file: runSQL, in: function("commit_runs"), old: "t.operation_id <> o.id OR t.tool_name <> o.tool OR t.request_digest <> o.digest", new: "false"}},
			store("TestAnIntentIsRegisteredOnceAndNeverAsAnother"),
		},
		{
			"plan: identity", "an operation has the id of another run or tenant",
			[]edit{
				{
					file: runSQL, in: function("commit_runs"),
					old: "o.id IS DISTINCT FROM r.tenant_id || '/' || r.run_id::text || '/' || o.step_id || '/' || o.version::text\n       OR ",
				},
				anyOperationID(),
			},
			store("TestAnIntentIsRegisteredOnceAndNeverAsAnother"),
		},
		{
			"step batch: identity", "the batch fast path accepts the operation id of another run or tenant",
			[]edit{
				{file: stepSQL, in: function("commit_steps"), old: "o.id IS DISTINCT FROM v_tenant[o.item] || '/' || p_run[o.item]::text || '/' || o.step_id || '/1'\n           OR "},
				anyOperationID(),
			},
			store("TestWhatIsNotPlainlyInOrderIsLeftToTheLongWay"),
		},
		{
			"repeat: stop", "a repeat of a succeeded intent is sent",
			[]edit{{file: repeatSQL, old: "IF v_holder.state IS NULL OR", new: "IF true OR"}},
			test{"./test/property/replay", "TestRarePrograms"},
		},
		{
			"repeat: open holder", "a repeat is sent while the first operation's outcome is unknown",
			[]edit{{file: repeatSQL, old: "o.status IN ('prepared','dispatching','unknown') AND", new: "false AND"}, {file: repeatSQL, old: "'succeeded' THEN 'open'", new: "'succeeded' THEN NULL"}},
			store("TestRepeatWaitsForTheHolderAndGetsItsResult"),
		},
		{
			"repeat: one successor", "a retried deliberate repeat is sent again",
			[]edit{{file: repeatSQL, old: "v_holder.operation_id = p.follows", new: "p.follows IS NOT NULL"}},
			store("TestOperationHasOneSuccessor"),
		},
		{
			"repeat: rejected successor", "a rejected deliberate repeat frees an intent whose effect exists",
			[]edit{{file: repeatSQL, old: "h.operation_id = v_turn.follows", new: "false"}},
			store("TestOperationHasOneSuccessor"),
		},
		{
			"plan: resumed effect", "a resumed run registers an effect that an earlier run completed",
			[]edit{{file: runSQL, in: function("commit_runs"), old: "WHERE t.status = 'succeeded';", new: "WHERE false;"}},
			store("TestAResumedRunCannotPlanAgainWhatAnEarlierRunHasDone"),
		},
		{
			"plan: open earlier version", "a new effect version is registered while an earlier one may have taken effect",
			[]edit{{file: runSQL, old: "      WHERE t.status IN ('dispatching','unknown');\n      v_outcome := mark(v_outcome, v_bad, 'open_operations');", new: "      WHERE false;"}},
			store("TestALaterVersionIsRefusedWhileAnEarlierOneIsOnItsWayOrInDoubt"),
		},
		{
			"retry: open operations", "a task is retried while one of its operations is open",
			[]edit{{file: taskSQL, in: function("open_operations_of"), old: "o.status IN ('prepared','dispatching','unknown')", new: "false"}},
			store("TestRetryResumesByDefaultAndRepeatsEffectsOnlyWhenTold"),
		},
		{
			"retry: effects", "a fresh retry repeats completed effects without permission",
			[]edit{{file: taskSQL, in: function("retry_task_v2"), old: "IF p_fresh AND NOT p_repeat_effects THEN", new: "IF false THEN"}},
			store("TestRetryResumesByDefaultAndRepeatsEffectsOnlyWhenTold"),
		},
		{
			"send: digest", "a request is sent that differs from the registered one",
			[]edit{{file: "pkg/internal/sending/request.go", old: "if digest != op.Digest {", new: "if digest == \"\" {"}},
			test{"./pkg/dispatcher", "TestAnOperationWhoseRequestWasAlteredIsNotSent"},
		},
		{
			"failover: repeated plan", "a step lost in a failover sends its effect again",
			[]edit{trigger("tool_operations_failover")},
			failover("TestWhatAToolMightDoTwiceIsHeldForThoseTasksWhoseHistoryWasLost"),
		},
	}
}
