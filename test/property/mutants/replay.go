package main

// replay lists the guards that make a second execution follow the journal, or block.
func replay() []mutant {
	const dir = "pkg/workflow/"
	unit := func(name string) test { return test{"./pkg/workflow", name} }
	system := func(name string) test { return test{"./test/property/replay", name} }
	generated := system("TestGeneratedProgramsInMemory")
	return []mutant{
		{
			"replay: step result", "a finished step is executed again",
			[]edit{{file: dir + "do.go", old: "done.Do != nil", new: "false"}},
			unit("TestFinishedStepReplaysWithoutExecuting"),
		},
		{
			"replay: same bytes", "a result is formatted differently on replay",
			[]edit{{file: dir + "do.go", old: "raw, err := asReplayed(storable)", new: "raw, err := fromStorable(storable)"}},
			generated,
		},
		{
			"replay: handled error", "a step whose error was handled runs again",
			[]edit{{file: dir + "journal.go", old: "put(&j.errors,", through: "\n"}},
			generated,
		},
		{
			"replay: handled rejection", "a task retry repeats a call after its fallback",
			[]edit{{file: dir + "operations.go", old: "op.rejected() &&", new: "false &&"}},
			generated,
		},
		{
			"replay: select winner", "a select chooses its winner again",
			[]edit{{file: dir + "select.go", old: "err == nil && chosen == nil {", new: "err == nil {"}},
			system("TestScenariosOnPostgreSQL"),
		},
		{
			"replay: signal", "a step waits again for a signal that it has received",
			[]edit{{file: dir + "signal.go", old: "run.journal.receipts[id]", new: "nil"}},
			system("TestScenariosOnPostgreSQL"),
		},
		{
			"replay: sleep", "a sleep starts again after a takeover",
			[]edit{{file: dir + "sleep.go", old: "done.Sleep != nil", new: "false"}},
			unit("TestFinishedSleepIsNotRepeated"),
		},
		{
			"replay: changed request", "a changed request gets the result of the recorded one",
			[]edit{{file: dir + "mismatch.go", old: "|| op.Digest != in.Digest"}},
			unit("TestChangedIntentIsMismatch"),
		},
		{
			"replay: renamed step", "a renamed step sends its request again",
			[]edit{{file: dir + "mismatch.go", old: "r.sameRequest(c.intent, m.Step)", new: "false"}},
			unit("TestRenamedStepWithAnEncryptedRequestBlocks"),
		},
		{
			"replay: skipped effect", "code that skips a recorded effect continues",
			[]edit{{file: dir + "mismatch.go", old: "}\n\t\treturn reasonSkipped\n", new: "}\n\t\treturn \"\"\n"}},
			unit("TestChangedCodeBlocksAndRegistersNothing"),
		},
		{
			"replay: retry resumes", "a task retry starts with an empty journal",
			[]edit{{old: "NULL ELSE v_old.run_id", new: "NULL ELSE NULL::uuid"}},
			system("TestRetryRepeatsOnlyTheFuturesThatFailed"),
		},
		{
			"replay: nested deadline", "an enclosing timeout starts again on replay",
			[]edit{{file: dir + "deadline.go", old: "left[:last]", new: "nil"}},
			unit("TestNestedDeadlineNeverOutlivesItsParent"),
		},
		{
			"replay: final error", "an attempt succeeds on top of its own refund",
			[]edit{{file: dir + "retry.go", old: "f.actions < r.actions", new: "false"}},
			unit("TestErrorThatTheCodeHasActedOnIsFinal"),
		},
		{
			"replay: buffered start", "a local step runs before an earlier start is durable",
			[]edit{{file: dir + "dryrun.go", old: "r.flushBuffer()", new: "error(nil)"}},
			test{"./pkg/worker", "TestStartsAreDurableBeforeALocalStepAndBeforeTheEnd"},
		},
		{
			"replay: wait for a signal", "a deploy does not see that a run waits for a signal",
			[]edit{{file: dir + "signal.go", old: "src.noteStart()"}},
			unit("TestDeploySeesAWaitForASignal"),
		},
	}
}
