package main

// outcomes lists the guards of invariant 4: an uncertain outcome is recorded as unknown, with evidence,
// and a timeout is never a failure.
func outcomes() []mutant {
	return []mutant{
		{
			"send: timeout", "a request that timed out is recorded as rejected",
			[]edit{{file: "pkg/tools/httptool/adapter.go", old: `Unknown, Detail: "sent,`, new: `Rejected, Detail: "sent,`}},
			test{"./pkg/tools/httptool", "TestAnAnswerThatDoesNotComeIsUnknown"},
		},
		{
			"claim: journaled", "an attempt is sent without a journal entry",
			[]edit{{file: claimSQL, in: function("claim_operations_v2"), old: "AS f(id, revision);\n", new: "AS f(id, revision) WHERE false;\n"}},
			store("TestAResultCountsOnlyWithItsClaimsOwnerRevisionAndDigest"),
		},
		{
			"claim: expiry", "an operation that may have been sent becomes prepared again",
			[]edit{
				{
					file: operationSQL, in: function("expire_claims"), old: "SET status = 'unknown', dispatch_owner = NULL",
					new: "SET status = 'prepared', dispatch_owner = NULL",
				},
				trigger("tool_operations_transition"),
			},
			store("TestADoubtIsConvergedOnlyByEvidence"),
		},
		{
			"result: late \"not sent\"", "\"not sent\" is accepted after the claim has expired",
			[]edit{{
				file: operationSQL, in: function("complete_operations"), old: "CASE WHEN p_basis[k.i] IN ('not_sent','not_executed') AND o.dispatch_until <= v_at\n" +
					"                THEN 'unknown' ELSE p_basis[k.i] END",
				new: "p_basis[k.i]",
			}},
			store("TestALateNotSentProvesNothing"),
		},
		{
			"evidence: digest", "evidence about another request is trusted",
			[]edit{{file: operationSQL, in: function("keep_evidence"), old: "o.request_digest IS NOT DISTINCT FROM q.digest AND "}},
			store("TestEvidenceIsTrustedOnlyWithItsClaimAndItsDigest"),
		},
		{
			"resend: class", "an unknown operation is sent again to a tool that cannot deduplicate",
			[]edit{{file: doubtSQL, in: function("grant_resend"), old: "WHEN v_class NOT IN ('idempotency_key','deterministic_id')\n         AND", new: "WHEN false AND"}, {
				file: doubtSQL, in: function("grant_resend"), old: "WHEN resend_until(v_op) IS NULL OR", new: "WHEN v_class = 'idempotency_key' AND resend_until(v_op) IS NULL OR",
			}},
			store("TestAResendIsGrantedOnlyWhereTheToolCanRecogniseIt"),
		},
		{
			"resend: refusal", "the refusal of a second attempt also settles the first",
			[]edit{{
				file: doubtSQL, in: function("none_executed"), old: "  SELECT NOT EXISTS (\n", through: "IN ('not_sent','not_executed')))\n",
				new: "  SELECT last_basis(p_operation) IN ('not_sent','not_executed')\n",
			}},
			store("TestARefusedSecondAttemptSaysNothingAboutTheFirst"),
		},
		{
			"absence: declared proof", "\"not found\" fails an operation of a tool whose queries lag",
			[]edit{{file: doubtSQL, in: function("resolve_operations"), old: "coalesce((o.capabilities ->> 'absence_is_proof')::boolean, false)", new: "true"}},
			store("TestNotFoundConcludesOnlyWhereAbsenceIsProofAndNobodyCanBeSending"),
		},
		{
			"absence: settled", "\"not found\" fails an operation that may still take effect",
			[]edit{{file: doubtSQL, in: function("resolve_operations"), old: "\n                               AND settled_at(o) <= v_at"}},
			store("TestNotFoundConcludesOnlyWhereAbsenceIsProofAndNobodyCanBeSending"),
		},
		{
			"rejection: every attempt", "a rejected resend fails an operation whose first attempt took effect",
			[]edit{{file: doubtSQL, in: function("resolve_operations"), old: "rejection_covers_all(o, q.resolved_by, p_evidence[q.i], v_at)", new: "true"}},
			test{"./test/property/verdict", "TestVerdictsMatchRemoteEffects"},
		},
		{
			"resolution: success", "an unknown operation succeeds without evidence",
			[]edit{{file: doubtSQL, in: function("resolve_operations"), old: "        WHEN q.status = 'succeeded' AND q.basis <> 'succeeded' THEN 'not_allowed'\n"}},
			store("TestADoubtIsConcludedOnlyByAFact"),
		},
		{
			"resolution: failure", "an unknown operation fails without evidence",
			[]edit{{file: doubtSQL, in: function("resolve_operations"), old: "            ELSE false END) THEN 'not_allowed'", new: "            ELSE true END) THEN 'not_allowed'"}},
			store("TestADoubtIsConcludedOnlyByAFact"),
		},
		{
			"complete: open operations", "a run succeeds while one of its operations is open",
			[]edit{{file: runSQL, in: function("commit_runs"), old: "WHERE q.kind = 'complete' AND o.status IN ('prepared','dispatching','unknown');", new: "WHERE false;"}, trigger("agent_runs_end")},
			store("TestARunGoesFromTheQueueThroughAnOperationToSucceeded"),
		},
		{
			"commit: lost response", "a lost commit response is treated as \"not committed\"",
			[]edit{{file: "pkg/store/call.go", in: "func judge(", old: "\tif !errors.As(err, &pg) {\n\t\treturn doubt\n", new: "\tif !errors.As(err, &pg) {\n\t\treturn refused\n"}},
			store("FuzzJudge"),
		},
		{
			"send: sealed", "a request is sent after it was reported as not sent",
			[]edit{{file: "pkg/tools/sendonce/gate.go", in: "func (g *gate) pass() error", old: "if g.sealed != nil {", new: "if g.sealed != nil && g.begun {"}},
			test{"./pkg/tools/sendonce", "TestASealedGateLetsNothingOut"},
		},
	}
}
