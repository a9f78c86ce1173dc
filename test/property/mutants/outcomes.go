package main

// outcomes lists the guards of invariant 4: an uncertain outcome is recorded as unknown, with evidence,
// and a timeout is never a failure.
func outcomes() []mutant {
	return []mutant{
		{
			"send: timeout", "a request that timed out is recorded as rejected",
			[]edit{{file: "pkg/tools/httptool/adapter.go", old: `Unknown, "sent,`, new: `Rejected, "sent,`}},
			test{"./pkg/tools/httptool", "TestMissingResponseIsUnknown"},
		},
		{
			"verdict: no route", "a gateway's 404 fails a write",
			[]edit{{file: "pkg/tools/httptool/adapter.go", old: "lacksRoute(x)", new: "false"}},
			test{"./pkg/reconciler", "TestWriteWaitsForAMissingRoute"},
		},
		{
			"verdict: error in the body", "a declined payment succeeds",
			[]edit{{file: "pkg/tools/httptool/misleading.go", old: "suspect && reportsError(body)", new: "suspect && reportsError(body) && false"}},
			test{"./pkg/tools/httptool", "TestWriteWithAnErrorInItsBodyIsUnknown"},
		},
		{
			"verdict: interim response", "100 Continue hides a resend",
			[]edit{{file: "internal/tool/usercall/trace.go", old: " Got1xxResponse: l.noteInterim,", new: ""}},
			test{"./internal/tool/usercall", "TestUnansweredWriteOutweighsNoEffect"},
		},
		{
			"claim: journaled", "an attempt is sent without a journal entry",
			[]edit{{in: function("start_claims"), old: "FROM claimed c\n", new: "FROM claimed c WHERE false\n"}},
			store("TestResultRequiresTheClaimsOwnerRevisionAndDigest"),
		},
		{
			"claim: expiry", "an operation that may have been sent becomes prepared again",
			[]edit{
				{
					in: function("abandon_claims"), old: "SET status = 'unknown', dispatch_owner = NULL",
					new: "SET status = 'prepared', dispatch_owner = NULL",
				},
				trigger("tool_operations_transition"),
			},
			store("TestLateResponseIsEvidenceUntilAReconcilerResolves"),
		},
		{
			"result: late \"not sent\"", "\"not sent\" is accepted after the claim has expired",
			[]edit{{in: function("write_results"), old: "o.dispatch_until <= p_at", new: "false"}},
			store("TestNotSentAfterClaimExpiryCountsAsUnknown"),
		},
		{
			"evidence: digest", "evidence about another request is trusted",
			[]edit{{in: function("store_evidence"), old: "o.request_digest IS NOT DISTINCT FROM q.digest AND "}},
			store("TestEvidenceIsTrustedOnlyWithItsClaimAndItsDigest"),
		},
		{
			"resend: refusal", "the refusal of a second attempt also settles the first",
			[]edit{{
				in: function("none_executed"), old: "delivered_attempts(p_operation) = 0",
				new: "last_basis(p_operation) IN ('not_sent','not_executed')",
			}},
			store("TestUnexecutedResendDoesNotResolveTheFirstAttempt"),
		},
		{
			"absence: declared proof", "\"not found\" fails an operation of a tool whose queries lag",
			[]edit{{in: function("absence_is_proven"), old: `reliable_capabilities(p) @> '{"absence_is_proof":true}'`, new: "true"}},
			store("TestNotFoundFailsAnOperationOnlyIfAbsenceIsProofAndSettled"),
		},
		{
			"absence: settled", "\"not found\" fails an operation that may still take effect",
			[]edit{{in: function("absence_is_proven"), old: " AND absence_proven_at(p) <= p_at"}},
			store("TestNotFoundFailsAnOperationOnlyIfAbsenceIsProofAndSettled"),
		},
		{
			"rejection: every attempt", "a rejected resend fails an operation whose first attempt took effect",
			sql("failure_is_proven", "rejection_covers_all(o, q.resolved_by, q.evidence, p_at)", "true"),
			test{"./test/property/verdict", "TestVerdictsMatchRemoteEffects"},
		},
		{
			"resolution: success", "an unknown operation succeeds without evidence",
			sql("success_is_proven", "q.basis <> 'succeeded'", "false"),
			store("TestResolveRejectsAVerdictWithoutEvidence"),
		},
		{
			"resolution: failure", "an unknown operation fails without evidence",
			sql("failure_is_proven", "ELSE false END", "ELSE true END"),
			store("TestResolveRejectsAVerdictWithoutEvidence"),
		},
		{
			"complete: open operations", "a run succeeds while one of its operations is open",
			[]edit{
				{in: function("check_ends"), old: "o.status IN ('prepared','dispatching','unknown')", new: "false"},
				trigger("agent_runs_end"),
			},
			store("TestARunGoesFromTheQueueThroughAnOperationToSucceeded"),
		},
		{
			"commit: lost response", "a lost commit response is treated as \"not committed\"",
			[]edit{{file: "internal/db/dbcall/dbcall.go", in: "func Classify(", old: "\tif !errors.As(err, &pg) {\n\t\treturn Unknown\n", new: "\tif !errors.As(err, &pg) {\n\t\treturn Refused\n"}},
			test{"./internal/db/dbcall", "FuzzClassify"},
		},
		{
			"send: sealed", "a request is sent after it was reported as not sent",
			[]edit{{file: "pkg/tools/sendonce/gate.go", in: "func (g *gate) pass() error", old: "if g.sealed != nil {", new: "if g.sealed != nil && g.begun {"}},
			test{"./pkg/tools/sendonce", "TestSealedGateRefusesWrites"},
		},
	}
}
