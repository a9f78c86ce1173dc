package main

// ordering lists the guards of invariant 2: within an epoch, a late write never overwrites a newer one.
func ordering() []mutant {
	return []mutant{
		{
			"write: revision", "two writes with the same expected revision are both accepted",
			[]edit{
				{file: runSQL, in: function("commit_runs"), old: "        WHEN r.revision IS DISTINCT FROM q.expected THEN 'conflict'\n"},
				{file: runSQL, in: function("commit_runs"), old: "SELECT p_run[k.i], p_expected[k.i] + 1,", new: "SELECT p_run[k.i], v_revision[k.i] + 1,"},
			},
			store("TestOfTwoWritesWithOneExpectedRevisionExactlyOneWins"),
		},
		{
			"single step: revision", "the single-step fast path accepts a stale revision",
			[]edit{
				{file: stepSQL, in: function("commit_step"), old: " AND v_held.revision = p_expected"},
				{file: stepSQL, in: function("commit_step"), old: "VALUES (p_run, p_expected + 1,", new: "VALUES (p_run, v_held.revision + 1,"},
				{file: stepSQL, in: function("commit_step"), old: "SET revision   = p_expected + 1,", new: "SET revision   = v_held.revision + 1,"},
			},
			store("TestOfTwoWritesWithOneExpectedRevisionExactlyOneWins"),
		},
		{
			"step batch: revision", "the batch fast path accepts a stale revision",
			[]edit{{file: stepSQL, in: function("commit_steps"), old: " AND h.revision = q.expected"}},
			store("TestWhatIsNotPlainlyInOrderIsLeftToTheLongWay"),
		},
		{
			"write: repeated call", "a committed write is refused when it is repeated after a lost response",
			[]edit{{file: runSQL, in: function("commit_runs"), old: "WHEN j.run_id IS NOT NULL THEN 'repeat'"}},
			store("TestAWriteRepeatedWithItsCallIDIsRecognisedAndNotAppliedTwice"),
		},
		{
			"result: revision", "the result of an earlier attempt counts for a later one",
			[]edit{{file: operationSQL, in: function("complete_operations"), old: " AND o.revision = q.revision"}},
			store("TestAResultCountsOnlyWithItsClaimsOwnerRevisionAndDigest"),
		},
		{
			"success batch: revision", "the success of an earlier attempt counts for a later one",
			[]edit{{file: operationSQL, in: function("complete_plainly"), old: " AND o.revision = q.revision"}},
			store("TestAResultCountsOnlyWithItsClaimsOwnerRevisionAndDigest"),
		},
		{
			"resolution: revision", "the response to an earlier query resolves a later attempt",
			[]edit{{file: doubtSQL, in: function("resolve_operations"), old: " OR o.revision <> q.revision"}},
			store("TestADoubtIsInTheHandsOfWhoTookItUp"),
		},
		{
			"cache: stale execution", "a cached execution continues although another worker has advanced its run",
			[]edit{{file: "pkg/worker/cache.go", old: " || a.Revision != entry.revision || a.Lease.Epoch != entry.parker.lease.Epoch+1"}},
			test{"./pkg/worker", "TestCachedExecutionIsDroppedAfterAnotherWorkerAdvancedTheRun"},
		},
	}
}
