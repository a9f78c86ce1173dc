package main

// slips lists the guards that keep a mistake in a workflow or in a Go tool from undoing or repeating an effect.
func slips() []mutant {
	const (
		engine   = "pkg/workflow/"
		bugGo    = engine + "bug.go"
		kit      = engine + "workflowtest/"
		functool = "pkg/tools/functool/"
		python   = "clients/python/src/leasehold/_app/"
		callGo   = "pkg/internal/sending/call.go"
		traceGo  = "internal/tool/usercall/trace.go"
		clientGo = "pkg/tools/sendonce/httpclient.go"
	)
	code := func(file, old, replacement string) []edit { return []edit{{file: file, old: old, new: replacement}} }
	never := func(file, condition string) []edit { return code(file, condition, "false && "+condition) }
	slip := func(name string) test { return test{"./test/internal/slips", name} }
	tool := func(name string) test { return test{"./pkg/tools/functool", name} }
	onWorker, inKit := slip("TestSlipsOnAWorker"), slip("TestSlipsUnderTheKit")
	read, write := slip("TestReadWithABugWaitsOnlyIfAnUndoIsAtStake"), slip("TestWriteWithABugWaitsForAnOperatorsResend")
	rollout, secrets := slip("TestNewFieldWaitsForASenderOfItsRelease"), tool("TestSecretIsRereadAndNeverStoredOrLogged")
	trace := test{"./internal/tool/usercall", "TestUnansweredWriteOutweighsNoEffect"}
	client := test{"./pkg/tools/sendonce", "TestHTTPClientSendsEachWriteOnce"}
	inPython := test{"./test/python", "TestSlipsUndoNothing"}
	return []mutant{
		{"slip: repeated id", "a run ships after an error that dooms it", code(engine+"stepid.go", `r.abort(bug("a step`, `r.recordMisuse(bug("a step`), onWorker},
		{"slip: unstorable id", "a NUL in a step id starts the undos", code(engine+"stepid.go", "!utf8.ValidString(string(id)) || strings.ContainsRune(string(id), 0)", "!utf8.ValidString(string(id)) && strings.ContainsRune(string(id), 0)"), inKit},
		{"slip: call id", "a space in a call's id starts the undos", never(engine+"call.go", "protocol.ValidateStepID(c.Step) != nil"), inKit},
		{"slip: child id", "a space in a child's id starts the undos", code(engine+"child.go", "bug(invalidStepID, ", "("), inKit},
		{"slip: reworded", "a bug that is wrapped with %v starts the undos", never(bugGo, "reworded != nil"), inKit},
		{"slip: secret", "a step's error stores a credential", code(engine+"failure.go", "err = r.withoutSecrets(err)", ""), slip("TestErrorsOfAWorkflowKeepNoSecret")},
		{"slip: NaN", "a step's NaN starts the undos", never(engine+"do.go", "!final(err)"), inKit},
		{"slip: unreadable", "a result that cannot be read back is journaled", code(engine+"do.go", "o.read(raw); err != nil", "o.read(raw); false"), inKit},
		{"slip: misfit", "a misspelled field starts the undos", never(bugGo, "rejection.IsMisfit"), inKit},
		{"slip: unknown tool", "a misspelled tool starts the undos", never(bugGo, "errors.Is(err, ErrUnknownTool)"), slip("TestUnknownToolIsABug")},
		{"slip: goroutine", "concurrent use starts the undos", never(bugGo, "r.backend.IsLastAttempt()"), onWorker},
		{"slip: errgroup step", "an errgroup fails a good step", never(engine+"failure.go", "r.abortIfCancelledByMisuse(err)"), onWorker},
		{"slip: errgroup call", "an errgroup cancels a good call", code(engine+"cancel.go", "ByMisuse(ctx.Err())", "ByMisuse(nil)"), slip("TestErrgroupCancelsNoCall")},
		{"slip: overtaken", "corrected ids leave the run blocked", code(bugGo, "Overtaken: true", "Overtaken: false"), onWorker},
		{"slip: fallback", "a corrected call is sent after its fallback", code(bugGo, "f.resolvedAt == r.actions", "true"), slip("TestCorrectedIDIsNotSentAfterItsFallback")},
		{"slip: recorded request", "a worker guesses although it can read the request", code(engine+"earlierform.go", "r.recordedRequest(op.ID)", "nil"), slip("TestManyNewOptionalFieldsAreFree")},
		{"slip: lost field", "a field is dropped in silence", never("pkg/internal/lostfield/lostfield.go", "!value.IsZero()"), inKit},
		{"slip: nil error", "a nil pointer as an error ends the worker", code(engine+"workflow.go", "err = usableError(err)", ""), inKit},
		{
			"slip: misfit signal", "a paid order times out",
			code(engine+"wait.go", "obstructed := o != nil &&", "obstructed := o != nil && o.inMailbox &&"),
			test{"./pkg/workflow", "TestMisfitSignalKeepsItsWaitFromTimingOut"},
		},
		{
			"slip: optional fields", "many new optional fields block a run",
			code(engine+"earlierform.go", `form.read("", body, recorded)`, `form.read("", body, nil)`),
			test{"./pkg/workflow", "TestRecordedRequestGivesTheEarlierForm"},
		},
		{
			"slip: amended family", "a request from before an amendment is approved in bulk",
			code("internal/control/bulk_exception.go", " || *run.FamilyAmended", ""),
			test{"./internal/cli", "TestApprovalByFilterSkipsUndosAndAmendedRetries"},
		},
		{"slip: kit's bug", "a test refunds where production blocks", never(kit+"guards.go", "b.env.hasUndosAtStake()"), inKit},
		{"slip: kit's child", "a test reads a renamed field as zero", code(kit+"shape.go", "b.inputShape, nil", "nil, nil"), inKit},
		{"slip: kit's read", "a test refunds after a tool's bug", code(kit+"functool.go", "!e.hasUndosAtStake()", "true"), slip("TestKitHoldsAReadWithABugAndWarnsOfAMissingUndo")},
		{"slip: Python's id", "an invalid id or a NaN starts the undos", code(python+"errors.py", "error._bug = kind", "pass"), inPython},
		{"slip: Python's tool", "a tool's AttributeError starts the undos", code(python+"outcomes.py", "errors.bug_in(error)", "False"), inPython},
		{
			"slip: advice", "an operator is advised to cancel a refund",
			never("internal/control/causes/operation.go", `f.Workflow == "compensation"`),
			test{"./internal/control/causes", "TestAdviceOffersNoCancellationOfAnUndo"},
		},

		{"go tool: call's signature", "an old replica rejects a new field", never(engine+"input.go", `c.sealed.Signature == ""`), rollout},
		{"go tool: undo's signature", "an old replica rejects an undo's new field", code(engine+"input.go", "undo.Signature, err =", "_, err ="), rollout},
		{"go tool: result's signature", "an old replica rejects a new result", code(engine+"compensation.go", "= engine.ResultSignature", `= ""`), slip("TestUndoWaitsForASenderThatKnowsItsResult")},
		{"go tool: renamed result", "an undo gets a renamed field as zero", never(functool+"input.go", "!hasMembersOf(req.Body, kept)"), tool("TestUndoDropsANewFieldOfItsResultButNoRenamedOne")},
		{"go tool: same signature", "a wrong request waits for ever", code(functool+"adapter.go", " && req.Signature != c.signature", ""), tool("TestOnlyARequestOfAnotherSignatureWaits")},
		{"go tool: read's bug", "a read's bug starts the undos", never("pkg/internal/sending/reads.go", "v.bug"), read},
		{"go tool: write's bug", "a write's bug starts the undos", never("pkg/reconciler/attempts.go", "bug.Recorded"), write},
		{"go tool: hidden resend", "a throttled resend hides a charge", code(callGo, "usercall.Traced(tool, log)", "tool.Adapter.Call"), tool("TestTransportsThrottledResendIsUnknown")},
		{"go tool: lost read", "a lost read makes a rejection unknown", code(traceGo, "return r.hasBody || r.hasKey", "return true"), trace},
		{"go tool: SDK's retry", "a retry through sendonce goes unseen", never(clientGo, "trace.GetConn != nil"), trace},
		{"go tool: redirect", "a write follows a redirect", code(clientGo, ", CheckRedirect: followOnlyReads", ""), client},
		{"go tool: not sent", "a lost response reads as not sent", code(clientGo, "!x.Sent || x.Unprocessed", "true"), client},
		{"go tool: secret", "an error stores a credential", code("pkg/tools/secret.go", "Learn(value)", `Learn("")`), secrets},
		{"go tool: resource's secret", "an error stores a pool's password", code(functool+"resource.go", "defer secret.Tracked(ctx).LearnFrom(v.secrets)", ""), secrets},
		{
			"go tool: open's panic", "a call that never ran is unknown",
			code(functool+"resource.go", "recover(); p != nil { // the tool", "error(nil); p != nil { // the tool"), tool("TestCallWaitsWhileItsResourceCannotBeOpened"),
		},
		{
			"go tool: rotation", "a rotation closes a resource under a running call",
			code(functool+"resource.go", "v.calls.Wait()", ""), tool("TestRotatedSecretReplacesTheResourceAfterItsLastCall"),
		},
		{"go tool: stuck close", "a leaked connection stops the exit", code(functool+"adapter.go", "time.After(closeTimeout)", "make(chan int)"), tool("TestStuckResourceDoesNotStopTheExit")},
		{
			"go tool: audit", "an audit prints a credential",
			code("internal/failover/audit/lookup.go", "usercall.Redacted(ctx, l.request, recovering(querier))", "usercall.Func(querier.Query)(ctx, l.request)"),
			test{"./internal/failover/audit", "TestFailedLookupShowsItsErrorWithoutSecrets"},
		},
		{
			"go tool: shared resource", "one role closes the pool of another",
			code(functool+"resource.go", "delete(r.users, user)", "clear(r.users)"), tool("TestResourceIsOpenFromItsFirstCallUntilItsLastToolStops"),
		},
	}
}
