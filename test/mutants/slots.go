package main

// slots covers concurrency keys.
func slots() []mutant {
	const file = "migrations/functions/concurrency.sql"
	return []mutant{
		{
			"concurrency key: limit", "one run more than the limit is admitted",
			[]edit{{file: file, old: "v_held >= v_next.concurrency_limit", new: "v_held > v_next.concurrency_limit"}},
			store("TestWaitingRunsAreAdmittedByPriorityThenAge"),
		},
		{
			"concurrency key: lock", "two calls admit runs of one key at once",
			[]edit{{file: file, old: " WHERE pg_try_advisory_xact_lock(1818784611, hashtext(k.key))"}},
			store("TestALockedKeyIsSkippedAndAdmittedLater"),
		},
		{
			"concurrency key: acquire by id", "a waiting run is started without a slot",
			[]edit{{file: leaseSQL, old: "     OR (SELECT s.state FROM run_slots s WHERE s.run_id = p_run) <> 'admitted'\n"}},
			store("TestASlotIsHeldUntilItsRunEnds"),
		},
	}
}
