package main

// deploys lists the guards that keep changed code from repeating, losing or undoing an effect.
func deploys() []mutant {
	const (
		engine = "pkg/workflow/"
		host   = "internal/hosted/requests/"
	)
	worker := func(name string) test { return test{"./pkg/worker", name} }
	app := func(name string) test { return test{"./internal/python/apphost", name} }
	return []mutant{
		{
			"deploy: permission", "a second permission to continue replaces the first",
			[]edit{{file: engine + "mismatch.go", old: "r.writeNote(r.ctx, &note{Allowed: &m, Excused: excused})", new: "error(nil)"}},
			worker("TestEachPermissionToContinueIsKept"),
		},
		{
			"deploy: early step", "a rollback is blocked by a step of the newer code",
			[]edit{{file: engine + "do.go", old: "rec.Do != nil && rec.Send == nil && r.isEarly(to.Step)", new: "false"}},
			worker("TestRollbackIgnoresADoThatRanAheadOfARecordedCall"),
		},
		{
			"deploy: passed step", "a removed call answers a later one",
			[]edit{{file: host + "sequence.go", old: "s.rank[recorded] > call.passed", new: "true"}},
			app("TestRemovedCallDoesNotAnswerACallAfterAWait"),
		},
		{
			"deploy: excused call", "a call that an operator let the run skip is sent again",
			[]edit{{file: host + "sequence.go", old: "newNaming(engine, worker, recorded)", new: "newNaming(engine, worker, slices.DeleteFunc(slices.Clone(recorded), engine.Excused))"}},
			app("TestExcusedCallsAreNotSentAgain"),
		},
		{
			"deploy: renamed tool", "a call is repeated under its tool's new name without a permission",
			[]edit{{old: "v_repeats AND p_repeat IS NOT TRUE", new: "false"}},
			worker("TestCallOfARenamedToolNeedsPermissionToRepeat"),
		},
		{
			"deploy: new field", "an older worker drops a field of a continued input",
			[]edit{{file: engine + "shape.go", old: "r.checkContinuedState(v, t, keepsAll)", new: "nil"}},
			worker("TestContinuedInputIsLeftToTheWorkerThatWroteItsNewField"),
		},
		{
			"deploy: bug", "a bug in a child undoes its ancestors",
			sql("has_undos_at_stake", "u.root_task = v_root", "false"),
			worker("TestBugInAChildBlocksIfAnAncestorWouldBeUndone"),
		},
	}
}
