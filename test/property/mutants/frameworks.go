package main

// frameworks lists the guards that keep a Go agent framework from repeating or dropping a call.
func frameworks() []mutant {
	in := func(file, old, replacement string) []edit {
		return []edit{{file: "internal/hosted/requests/" + file, old: old, new: replacement}}
	}
	agent := func(name string) test { return test{"./pkg/workflow/framework", name} }
	return []mutant{
		{
			"framework: scope", "a call gets the result of an equal one before a checkpoint",
			in("naming.go", `r.scope + r.Name + ":"`, `"may:" + r.Name + ":"`), agent("TestEqualCallIsMadeAgainAfterACheckpoint"),
		},
		{
			"framework: cancelled", "a cancelled call is made",
			in("execution.go", "call.caller.Err() != nil", "false"), agent("TestCancelledCallIsNotMade"),
		},
		{
			"framework: race", "a call that lost a race is made in a replay",
			in("scope_journal.go", "e.GoesOnAfter(steps)", "false"), agent("TestCallThatLostTheRaceWithAnErrorIsNotMadeInAReplay"),
		},
		{
			"framework: unawaited", "a run succeeds without a call that its agent has begun",
			in("scope.go", "s.succeeded = succeeded", "s.succeeded = false"), agent("TestCallThatTheAgentDoesNotWaitForBlocksTheRun"),
		},
		{
			"framework: context", "a run succeeds although a call got another context",
			in("scope_requests.go", "o.strays.Add(1)", ""), agent("TestMisuseBlocksTheRunEvenIfTheAgentDropsTheError"),
		},
		{
			"framework: order", "a call overtakes an earlier one of its reply",
			in("overlap.go", " && !s.isEarly(m)", ""), agent("TestParallelCallsAreMadeOnceInTheOrderOfTheirReply"),
		},
		{
			"framework: stop", "a call follows a failed write",
			in("agenda.go", "p.Stops && !p.done", "p.Stops && !p.served"), agent("TestFailedWriteStopsTheRestOfItsReply"),
		},
		{
			"framework: blank", "a write is made without a required text",
			[]edit{{file: "pkg/workflow/agent/relay_slip.go", old: "insists && !q.writes[function]", new: "insists"}},
			test{"./pkg/workflow/agent", "TestInsistenceRepairsOnlyAFunctionWithoutEffect"},
		},
		{
			"framework: extra", "a framework drops a member of a write",
			[]edit{{file: "pkg/workflow/agent/relay_slip.go", old: "if !q.writes[c.Name] {", new: "if true {"}},
			agent("TestMemberThatTheFunctionCannotTakeIsToldToTheModel"),
		},
		{
			"framework: takeover", "an agent's timeout blocks a run that has only waited",
			[]edit{{file: "pkg/workflow/hosted_scope.go", old: "!read.Status.Final()", new: "false"}},
			agent("TestAgentsOwnTimeoutAfterATakeoverDoesNotBlockTheRun"),
		},
	}
}
