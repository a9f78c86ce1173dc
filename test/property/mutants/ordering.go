package main

// ordering lists the guards of invariant 2: within an epoch, a late write never overwrites a newer one.
func ordering() []mutant {
	return []mutant{
		{
			"fence: revision", "two writes with the same expected revision are both accepted",
			[]edit{{old: "    WHEN (p_run.revision = p_expected) IS NOT TRUE THEN 'conflict'\n"}},
			store("TestExactlyOneWriteWinsPerRevision"),
		},
		{
			"single step: revision", "the single-step fast path accepts a stale revision",
			[]edit{{in: function("commit_step"), old: "  v_at := clock_timestamp();", new: "  v_at := clock_timestamp();\n  p_expected := v_run.revision;"}},
			store("TestExactlyOneWriteWinsPerRevision"),
		},
		{
			"step batch: revision", "the batch fast path accepts a stale revision",
			[]edit{{in: function("commit_steps"), old: "p_expected[i], p_kind[i]", new: "v_runs[i].revision, p_kind[i]"}},
			store("TestFastPathsDeclineIrregularWrites"),
		},
		{
			"write: repeated call", "a committed write is refused when it is repeated after a lost response",
			[]edit{{in: function("explain_refusal"), old: "j.call_id = p_call", new: "false"}},
			store("TestWriteIsIdempotentByCallID"),
		},
		{
			"result: revision", "the result of an earlier attempt counts for a later one",
			[]edit{{in: function("check_results"), old: " AND o.revision = q.revision"}},
			store("TestResultRequiresTheClaimsOwnerRevisionAndDigest"),
		},
		{
			"success batch: revision", "the success of an earlier attempt counts for a later one",
			[]edit{{in: function("complete_successes"), old: " AND o.revision = q.revision"}},
			store("TestResultRequiresTheClaimsOwnerRevisionAndDigest"),
		},
		{
			"resolution: revision", "the response to an earlier query resolves a later attempt",
			[]edit{{in: function("check_resolutions"), old: " OR o.revision <> q.revision"}},
			store("TestResendAndResolveRequireTheReconcilersClaim"),
		},
		{
			"cache: stale execution", "a cached execution continues although another worker has advanced its run",
			[]edit{{file: "pkg/worker/cache.go", old: " || a.Revision != entry.revision || a.Lease.Epoch != entry.lease.Epoch+1"}},
			test{"./pkg/worker", "TestCachedExecutionIsDroppedAfterAnotherWorkerAdvancedTheRun"},
		},
	}
}
