package main

// apps lists the guards that keep a Python app from repeating an effect after a timeout or a stall.
func apps() []mutant {
	const server = "clients/python/src/leasehold/_app/"
	stalls := test{"./test/python", "TestStalledToolsRunNoAbandonedCall"}
	return []mutant{
		{
			"app: retry loop", "a loop repeats a call that timed out",
			[]edit{{file: "pkg/workflow/batch.go", old: "b.checkTimedOutRepeat(ctx, c)", new: "b.checkNewCall(c)"}},
			test{"./internal/python/apphost", "TestRepeatOfATimedOutCallBlocksTheRun"},
		},
		{
			"app: late result", "the result of a step's earlier attempt answers the next",
			[]edit{{file: "internal/hosted/requests/do.go", old: "r.attempts++", new: ""}},
			test{"./internal/python/apphost", "TestLateResultDoesNotAnswerTheNextAttempt"},
		},
		{
			"app: undo's rules", "an undo that is chosen for one call exposes a protected value",
			[]edit{{file: "internal/hosted/requests/undo.go", old: "len(r.Undo.Copies) == 0", new: "len(r.Undo.Copies) > 0"}},
			test{"./internal/python/apphost", "TestUndoCopiesNoProtectedValueWithoutARule"},
		},
		{
			"app: call order", "a call overtakes a guardrail",
			[]edit{{file: "internal/hosted/requests/overlap.go", old: `case *timeoutRequest,`, new: `case *callRequest, *timeoutRequest,`}},
			test{"./internal/python/apphost", "TestCallWaitsForAnEarlierStepAndCanBeWithdrawnInThePause"},
		},
		{
			"app: pause", "a call goes before the code has read a verdict",
			[]edit{{file: "internal/hosted/requests/app.go", old: `Pauses: !h.Alone`, new: `Pauses: !h.Alone && err != nil`}},
			test{"./internal/python/apphost", "TestCallWaitsForAnEarlierStepAndCanBeWithdrawnInThePause"},
		},
		{
			"app: withdrawal", "a cancelled call is sent",
			[]edit{{file: "internal/hosted/requests/sequence.go", old: `r.head().Ref == m.Ref &&`, new: `r.head().Ref < 0 &&`}},
			test{"./internal/python/apphost", "TestCallWaitsForAnEarlierStepAndCanBeWithdrawnInThePause"},
		},
		{
			"app: finished work", "a shutdown drops the result of an overlapping step",
			[]edit{{file: "internal/hosted/requests/app.go", old: `e.saveFinished(ctx)`, new: ``}},
			test{"./internal/python/apphost", "TestOverlappingStepsReplayInOrderOfCompletion"},
		},
		{
			"app: old timeout", "a replay raises a timeout that the run has passed",
			[]edit{{file: "internal/hosted/requests/model_call.go", old: `if raises {`, new: `if raises || true {`}},
			test{"./internal/python/apphost", "TestTimeoutThatAnOlderJournalHasPassedDoesNotRaise"},
		},
		{
			"app: failed read", "a release undoes a run whose read has failed only in the recovery",
			[]edit{{old: " OR step_failed_since_loss(r.task_id)", new: ""}},
			test{"./pkg/store", "TestReleaseDoesNotUndoARunThatHasRacedSinceTheLoss"},
		},
		{
			"app: hang-up", "a function starts after its caller has hung up",
			[]edit{{file: server + "attempt.py", old: "if self._has_hung_up():", new: "if False:"}},
			stalls,
		},
		{
			"app: frozen process", "a limit starts only when the process wakes",
			[]edit{{file: server + "tool_server.py", old: " - self._loops.stalls.read_delay()"}},
			stalls,
		},
		{
			"app: overdue step", "a function takes a step after a stall past its limit",
			[]edit{{file: server + "attempt.py", old: "while is_overdue() and", new: "while False and"}},
			stalls,
		},
	}
}
