package main

// leases: taking, keeping and giving back the right to write.
func leases() []mutant {
	const (
		acquire = "FUNCTION leasehold.acquire_lease_v2("
		queue   = "FUNCTION leasehold.acquire_runs_v2("
		take    = "FUNCTION leasehold.take_leases("
		renew   = "FUNCTION leasehold.renew_leases("
		early   = "FUNCTION leasehold.renew_early("
		release = "FUNCTION leasehold.release_leases("
		reads   = "FUNCTION leasehold.held_runs("
		polls   = "FUNCTION leasehold.finished_operations_v2("
	)
	var (
		stale   = store("TestAStaleLeaseChangesNoRowThroughAnyFunction")
		expired = store("TestAnExpiredLeaseIsOfNoUseEvenIfNobodyTookItOver")
		kinds   = store("TestRunsOfEveryKindAreTakenTogetherAndWhatIsFreshIsReadWhole")
		revived = store("TestARenewalThatWaitedPastExpiryDoesNotReviveTheLease")
	)
	return []mutant{
		{
			"acquire: held lease", "a lease that somebody holds is taken over",
			[]edit{{file: leaseSQL, in: acquire, old: "OR v_over OR (v_lease.owner IS NOT NULL AND v_lease.expires_at > v_at) THEN", new: "THEN"}},
			store("TestALiveLeaseIsNotTakenOver"),
		},
		{
			"acquire from the queue: held lease", "a left-over queue row takes a run from its live owner",
			[]edit{{file: leaseSQL, in: queue, old: "l.expires_at <= v_at AND "}},
			store("TestALiveLeaseIsNotTakenOver"),
		},
		{
			"acquire: clock after the lock", "a takeover that waited counts its lease from before the wait",
			[]edit{
				{file: leaseSQL, in: acquire, old: "  v_at := clock_timestamp();\n"},
				{file: leaseSQL, in: acquire, old: "  v_at     timestamptz;", new: "  v_at     timestamptz := clock_timestamp();"},
			},
			store("TestATakeoverCountsItsLeaseFromAfterItsWait"),
		},
		{
			"acquire: epoch", "two terms of a run bear one epoch",
			[]edit{
				{file: leaseSQL, in: take, old: "epoch = l.epoch + 1", new: "epoch = greatest(l.epoch, 1)"},
				trigger("worker_leases_term"), oneTermPerEpoch(),
			},
			store("TestAnExpiredLeaseIsTakenOverAndItsOldOwnerChangesNothing"),
		},
		{
			"acquire: attempt", "work that kills its process is never charged for it",
			[]edit{{file: leaseSQL, in: take, old: "ELSE r.attempts + 1 END", new: "ELSE r.attempts END"}},
			store("TestAttemptsAreChargedWhenALeaseIsTakenAndExhaustionFailsTheRun"),
		},
		{
			"acquire: used up, from the queue", "a run whose deadline has passed is executed",
			[]edit{{file: leaseSQL, in: queue, old: " OR r.deadline IS NOT NULL AS spent", new: " AS spent"}},
			store("TestARunWhoseDeadlinePassesInAPauseIsFailedByTheFirstAcquisitionAfterIt"),
		},
		{
			"acquire: wait", "a run that parks a second time finds its first wait and cannot",
			[]edit{{file: leaseSQL, in: take, old: "  IF EXISTS (SELECT FROM unnest(p_lease) AS o WHERE", new: "  IF false AND EXISTS (SELECT FROM unnest(p_lease) AS o WHERE"}},
			kinds,
		},
		{
			"acquire: fresh", "a run that resumes another repeats what that one has done",
			[]edit{{file: leaseSQL, in: take, old: "r.revision = 1 AND r.resumed_from IS NULL", new: "r.revision = 1"}},
			kinds,
		},
		{
			"acquire: paused queue", "a run of a queue that a person has paused is executed",
			[]edit{{file: leaseSQL, in: acquire, old: "IF cardinality(unpaused(", new: "IF false AND cardinality(unpaused("}},
			store("TestNoRunOfAPausedQueueIsAcquiredAndNoneIsLost"),
		},
		{
			"acquire from the queue: paused queue", "a run of a queue that a person has paused is executed",
			[]edit{{file: leaseSQL, in: queue, old: "    p_queues := unpaused(p_queues);\n", new: "    NULL;\n"}},
			store("TestNoRunOfAPausedQueueIsAcquiredAndNoneIsLost"),
		},
		{
			"acquire: deadline", "a run whose deadline has passed is executed",
			[]edit{{file: leaseSQL, in: take, old: " OR r.deadline <= p_at"}},
			store("TestARunPastItsDeadlineFailsAndCancelsWhatWasOnlyPrepared"),
		},
		{
			"renew: owner", "another owner's lease is renewed",
			[]edit{{file: renewalSQL, in: renew, old: "coalesce(l.owner, '') = q.owner AND "}},
			stale,
		},
		{
			"renew: epoch", "a lease of another term is renewed",
			[]edit{{file: renewalSQL, in: renew, old: " AND l.epoch = q.epoch"}},
			stale,
		},
		{
			"renew: expiry", "a lease that ran out is revived",
			[]edit{{file: renewalSQL, in: renew, old: " AND l.expires_at > v_at"}},
			expired,
		},
		{
			"renew: clock after the lock", "a lease that ran out during the wait is revived",
			[]edit{
				{file: renewalSQL, in: renew, old: "  v_at := clock_timestamp();\n"},
				{file: renewalSQL, in: renew, old: "  v_at     timestamptz;", new: "  v_at     timestamptz := clock_timestamp();"},
			},
			revived,
		},
		{
			"renew: lock in a statement of its own", "the one UPDATE of the textbook reads the clock before it waits",
			[]edit{
				{
					file: renewalSQL, in: renew, old: "ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.run_id = ANY (p_run)\n" +
						"                      ORDER BY l.run_id FOR NO KEY UPDATE);", new: "p_run;",
				},
				{file: renewalSQL, in: renew, old: "l.expires_at > v_at", new: "l.expires_at > clock_timestamp()"},
			},
			revived,
		},
		{
			"renew: a batch never waits", "one slow commit makes every other lease of the worker wait",
			[]edit{{file: renewalSQL, in: renew, old: " SKIP LOCKED"}},
			store("TestOneLockedRunDoesNotDelayItsNeighboursInABatch"),
		},
		{
			"renew early: owner", "another owner's lease is renewed",
			[]edit{{file: renewalSQL, in: early, old: "coalesce(l.owner, '') = q.owner AND "}},
			stale,
		},
		{
			"renew early: epoch", "a lease of another term is renewed",
			[]edit{{file: renewalSQL, in: early, old: " AND l.epoch = q.epoch"}},
			stale,
		},
		{
			"renew early: expiry", "a lease that ran out is revived",
			[]edit{{file: renewalSQL, in: early, old: " AND l.expires_at > v_at + c_left"}},
			expired,
		},
		{
			"renew early: undone when late", "a lease that ran out during the call is revived",
			[]edit{{file: renewalSQL, in: early, old: "      RAISE lock_not_available;\n", new: "      NULL;\n"}},
			store("TestABatchOfRenewalsThatTookTooLongRevivesNoLease"),
		},
		{
			"renew early: hardly waits", "one slow commit makes every other lease of the worker wait",
			[]edit{{file: renewalSQL, in: early, old: "  PERFORM set_config('lock_timeout', '1', true);\n"}},
			store("TestOneLockedRunDoesNotDelayItsNeighboursInABatch"),
		},
		{
			"release: owner", "another owner's lease is given back",
			[]edit{{file: leaseSQL, in: release, old: "coalesce(l.owner, '') = q.owner AND "}},
			stale,
		},
		{
			"release: epoch", "a lease of another term is given back",
			[]edit{{file: leaseSQL, in: release, old: " AND l.epoch = q.epoch"}},
			stale,
		},
		{
			"release: expiry", "an owner that lost its lease gets its attempt back",
			[]edit{{file: leaseSQL, in: release, old: " AND l.expires_at > v_at"}},
			expired,
		},
		{
			"release: epoch kept", "a release zeroes the epoch, and old ones are handed out again",
			[]edit{
				{file: leaseSQL, in: release, old: "SET owner = NULL, expires_at", new: "SET owner = NULL, epoch = 0, expires_at"},
				trigger("worker_leases_term"), oneTermPerEpoch(),
			},
			store("TestAnEpochOutlivesARelease"),
		},
		{
			"read: owner", "a worker reads other workers' runs",
			[]edit{{file: readSQL, in: reads, old: "l.owner = q.owner AND "}},
			stale,
		},
		{
			"read: epoch", "a worker reads on after its term",
			[]edit{{file: readSQL, in: reads, old: " AND l.epoch = q.epoch"}},
			stale,
		},
		{
			"read: expiry", "a worker reads on after its lease ran out",
			[]edit{{file: readSQL, in: reads, old: " AND l.expires_at > clock_timestamp()"}},
			expired,
		},
		{
			"poll: expiry", "a worker is told results after its lease ran out",
			[]edit{{file: readSQL, in: polls, old: " AND o.run_id = ANY (v_held)"}},
			expired,
		},
	}
}
