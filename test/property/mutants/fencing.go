package main

// fencing lists the guards of invariant 1: only the current run's current epoch writes workflow state.
func fencing() []mutant {
	return []mutant{
		{
			"acquire: held lease", "a live lease is taken over",
			[]edit{{file: leaseSQL, in: function("acquire_lease_v2"), old: "OR v_over OR (v_lease.owner IS NOT NULL AND v_lease.expires_at > v_at) THEN", new: "THEN"}},
			store("TestALiveLeaseIsNotTakenOver"),
		},
		{
			"acquire from the queue: held lease", "a stale queue row takes a run from its live owner",
			[]edit{{file: leaseSQL, in: function("acquire_runs_v2"), old: "l.expires_at <= v_at AND "}},
			store("TestALiveLeaseIsNotTakenOver"),
		},
		{
			"acquire: epoch", "two lease terms of a run have the same epoch",
			[]edit{
				{file: leaseSQL, in: function("take_leases"), old: "epoch = l.epoch + 1", new: "epoch = greatest(l.epoch, 1)"},
				trigger("worker_leases_term"), oneTermPerEpoch(),
			},
			store("TestAnExpiredLeaseIsTakenOverAndItsOldOwnerChangesNothing"),
		},
		{
			"renew: epoch", "a lease of another epoch is renewed",
			[]edit{{file: renewalSQL, in: function("renew_leases"), old: " AND l.epoch = q.epoch"}},
			store("TestAStaleLeaseChangesNoRowThroughAnyFunction"),
		},
		{
			"renew: expiry", "an expired lease is renewed",
			[]edit{{file: renewalSQL, in: function("renew_leases"), old: " AND l.expires_at > v_at"}},
			store("TestAnExpiredLeaseIsOfNoUseEvenIfNobodyTookItOver"),
		},
		{
			"renew: clock after the lock", "a lease that expired during the lock wait is renewed",
			[]edit{
				{file: renewalSQL, in: function("renew_leases"), old: "  v_at := clock_timestamp();\n"},
				{file: renewalSQL, in: function("renew_leases"), old: "  v_at     timestamptz;", new: "  v_at     timestamptz := clock_timestamp();"},
			},
			store("TestARenewalThatWaitedPastExpiryDoesNotReviveTheLease"),
		},
		{
			"renew early: expiry", "the fast path renews an expired lease",
			[]edit{{file: renewalSQL, in: function("renew_early"), old: " AND l.expires_at > v_at + c_left"}},
			store("TestAnExpiredLeaseIsOfNoUseEvenIfNobodyTookItOver"),
		},
		{
			"release: epoch", "a lease of another epoch is released",
			[]edit{{file: leaseSQL, in: function("release_leases"), old: " AND l.epoch = q.epoch"}},
			store("TestAStaleLeaseChangesNoRowThroughAnyFunction"),
		},
		{
			"release: epoch kept", "a release resets the epoch, so old epochs are reused",
			[]edit{
				{file: leaseSQL, in: function("release_leases"), old: "SET owner = NULL, expires_at", new: "SET owner = NULL, epoch = 0, expires_at"},
				trigger("worker_leases_term"), oneTermPerEpoch(),
			},
			store("TestAnEpochOutlivesARelease"),
		},
		{
			"write: owner", "another owner writes the run",
			[]edit{{file: runSQL, in: function("commit_runs"), old: "l.owner IS DISTINCT FROM q.owner OR "}},
			store("TestAStaleLeaseChangesNoRowThroughAnyFunction"),
		},
		{
			"write: epoch", "a write from another epoch is accepted",
			[]edit{{file: runSQL, in: function("commit_runs"), old: " OR l.epoch IS DISTINCT FROM q.epoch"}},
			store("TestAStaleLeaseChangesNoRowThroughAnyFunction"),
		},
		{
			"write: expiry", "a write under an expired lease is accepted",
			[]edit{{file: runSQL, in: function("commit_runs"), old: " OR l.expires_at <= v_at"}},
			store("TestAWriteThatWaitedPastExpiryIsRefused"),
		},
		{
			"write: clock after the lock", "a write is validated against the time before its lock wait",
			[]edit{
				{file: runSQL, in: function("commit_runs"), old: "  v_at := clock_timestamp();\n"},
				{file: runSQL, in: function("commit_runs"), old: "  v_at       timestamptz;", new: "  v_at       timestamptz := clock_timestamp();"},
			},
			store("TestAWriteThatWaitedPastExpiryIsRefused"),
		},
		{
			"write: final state", "a finished run is written again",
			[]edit{
				{file: runSQL, in: function("commit_runs"), old: "        WHEN r.status IN ('succeeded','failed','cancelled') THEN 'terminal'\n"},
				{file: runSQL, in: function("commit_runs"), old: "      DELETE FROM worker_leases l WHERE l.run_id = ANY (v_ending);\n"},
				{file: stepSQL, in: function("commit_steps"), old: "    DELETE FROM worker_leases l WHERE l.run_id = ANY (v_ending);\n"},
				trigger("agent_runs_transition"),
			},
			store("TestARunThatHasEndedTakesNoFurtherWrite"),
		},
		{
			"single step: epoch", "the single-step fast path accepts another epoch",
			[]edit{{file: stepSQL, in: function("commit_step"), old: "v_held.epoch = p_epoch AND "}},
			store("TestWhatIsNotPlainlyInOrderIsLeftToTheLongWay"),
		},
		{
			"single step: expiry", "the single-step fast path accepts an expired lease",
			[]edit{{file: stepSQL, in: function("commit_step"), old: " AND v_held.expires_at > v_at"}},
			store("TestWhatIsNotPlainlyInOrderIsLeftToTheLongWay"),
		},
		{
			"step batch: epoch", "the batch fast path accepts another epoch",
			[]edit{{file: stepSQL, in: function("commit_steps"), old: "h.epoch = q.epoch AND "}},
			store("TestWhatIsNotPlainlyInOrderIsLeftToTheLongWay"),
		},
		{
			"step batch: expiry", "the batch fast path accepts an expired lease",
			[]edit{{file: stepSQL, in: function("commit_steps"), old: " AND v_until > v_at"}},
			store("TestWhatIsNotPlainlyInOrderIsLeftToTheLongWay"),
		},
		{
			"retry: live run", "a task has two live runs",
			[]edit{
				{file: taskSQL, in: function("retry_task_v2"), old: "IF v_old.status NOT IN ('succeeded','failed','cancelled') THEN", new: "IF false THEN"},
				{file: schemaSQL, old: "CREATE UNIQUE INDEX agent_runs_one_live_per_task_idx", new: "CREATE INDEX agent_runs_one_live_per_task_idx"},
			},
			store("TestRetryResumesByDefaultAndRepeatsEffectsOnlyWhenTold"),
		},
		{
			"gate: isolation", "under REPEATABLE READ, a write is validated against a snapshot from before its lock wait",
			[]edit{{file: gateSQL, old: "IF current_setting('transaction_isolation') <> 'read committed' THEN", new: "IF false THEN"}},
			store("TestAClientThatWeakenedItsSessionIsCorrectedOrRefused"),
		},
		{
			"gate: server", "a promoted standby or a copy accepts writes before the failover is acknowledged",
			[]edit{{file: gateSQL, old: "  IF NOT v_same THEN", new: "  IF false THEN"}},
			store("TestAServerThatTheGateDoesNotKnowIsWrittenByNobody"),
		},
		{
			"failover: epoch", "an epoch from the lost history is reused",
			[]edit{{file: failoverSQL, in: function("acknowledge_failover"), old: "greatest(l.epoch, v_top) + 1", new: "l.epoch + 1"}},
			failover("TestWhatAToolMightDoTwiceIsHeldForThoseTasksWhoseHistoryWasLost"),
		},
		{
			"heartbeat: lost lease", "work continues after the database reported the lease lost",
			[]edit{{
				file: "pkg/protocol/heartbeat.go", old: "case errors.Is(err, ErrLeaseLost), errors.Is(err, ErrTerminal), errors.Is(err, ErrNotFound):",
				new: "case errors.Is(err, ErrTerminal):",
			}},
			test{"./pkg/protocol", "TestALeaseThatIsDefinitelyOverEndsTheRunAtOnce"},
		},
	}
}
