package main

// identity lists the guards of invariant 3: one business intent keeps one operation_id, across retry,
// replay and takeover.
func identity() []mutant {
	return []mutant{
		{
			"plan: intent", "an operation id is registered for a different request",
			[]edit{{in: function("check_known_step"), old: "(t.operation_id, t.tool_name, t.request_digest) <> (p.operation_id, p.tool_name, p.request_digest)", new: "false"}},
			store("TestPlanIsIdempotentAndRejectsAChangedIntent"),
		},
		{
			"plan: identity", "an operation has the id of another run or tenant",
			[]edit{
				{in: function("check_plans"), old: "OR o.operation_id IS DISTINCT FROM", through: "\n"},
				anyOperationID(),
			},
			store("TestPlanIsIdempotentAndRejectsAChangedIntent"),
		},
		{
			"step batch: identity", "the batch fast path accepts the operation id of another run or tenant",
			[]edit{
				{in: function("commit_steps"), old: "o.id IS DISTINCT FROM", through: " OR "},
				anyOperationID(),
			},
			store("TestFastPathsDeclineIrregularWrites"),
		},
		{
			"repeat: stop", "a repeat of a succeeded intent is sent",
			[]edit{{old: "IF v_holder.state IS NULL OR", new: "IF true OR"}},
			test{"./test/property/replay", "TestRarePrograms"},
		},
		{
			"repeat: open holder", "a repeat is sent while the first operation's outcome is unknown",
			[]edit{{old: "o.status IN ('prepared','dispatching','unknown') AND", new: "false AND"}, {old: "'succeeded' THEN 'open'", new: "'succeeded' THEN NULL"}},
			store("TestRepeatWaitsForTheHolderAndGetsItsResult"),
		},
		{
			"repeat: one successor", "a retried deliberate repeat is sent again",
			[]edit{{old: "v_holder.operation_id = p.follows", new: "p.follows IS NOT NULL"}},
			store("TestOperationAllowsOnlyOneDeliberateRepeat"),
		},
		{
			"repeat: rejected successor", "a rejected deliberate repeat frees an intent whose effect exists",
			[]edit{{old: "h.operation_id = v_turn.follows", new: "false"}},
			store("TestOperationAllowsOnlyOneDeliberateRepeat"),
		},
		{
			"plan: resumed effect", "a resumed run registers an effect that an earlier run completed",
			[]edit{{in: function("check_known_step"), old: "e.status = 'succeeded'", new: "false"}},
			store("TestResumedRunCannotRepeatASucceededOperation"),
		},
		{
			"plan: open earlier version", "a new effect version is registered while an earlier one may have taken effect",
			[]edit{{in: function("check_known_step"), old: "t.status IN ('dispatching','unknown'))", new: "false)"}},
			store("TestLaterEffectVersionIsRejectedWhileDispatchingOrUnknown"),
		},
		{
			"retry: open operations", "a task is retried while one of its operations is open",
			[]edit{{in: function("open_operations_of"), old: "o.status IN ('prepared','dispatching','unknown')", new: "false"}},
			store("TestRetryResumesByDefaultAndNeedsAFlagToRepeatEffects"),
		},
		{
			"retry: effects", "a fresh retry repeats completed effects without permission",
			[]edit{{in: function("retry_refusal"), old: "IF NOT FOUND AND p_fresh THEN", new: "IF false THEN"}},
			store("TestRetryResumesByDefaultAndNeedsAFlagToRepeatEffects"),
		},
		{
			"send: digest", "a request is sent that differs from the registered one",
			[]edit{{file: "internal/tool/toolcall/request.go", old: "if digest != op.Digest {", new: "if digest == \"\" {"}},
			test{"./pkg/dispatcher", "TestAlteredRequestIsNotSent"},
		},
		{
			"failover: repeated plan", "a step lost in a failover sends its effect again",
			[]edit{{old: "CREATE OR REPLACE TRIGGER tool_operations_failover ", through: ";\n"}},
			failover("TestLossyPromotionHoldsOperationsOfNonIdempotentTools"),
		},
	}
}
