package main

// fencing lists the guards of invariant 1: only the current run's current epoch writes workflow state.
func fencing() []mutant {
	return []mutant{
		{
			"acquire: held lease", "a live lease is taken over",
			[]edit{{in: function("acquire_lease"), old: "WHEN NOT lease_is_free(v_lease, v_at) THEN 'held'"}},
			store("TestALiveLeaseIsNotTakenOver"),
		},
		{
			"acquire from the queue: held lease", "a stale queue row takes a run from its live owner",
			[]edit{{in: function("acquire_runs"), old: "lease_is_free(l, v_at) AND "}},
			store("TestALiveLeaseIsNotTakenOver"),
		},
		{
			"acquire: epoch", "two lease terms of a run have the same epoch",
			[]edit{
				{in: function("start_leases"), old: "epoch = l.epoch + 1", new: "epoch = greatest(l.epoch, 1)"},
				trigger("worker_leases_term"), oneTermPerEpoch(),
			},
			store("TestTakeoverFencesOutTheOldOwner"),
		},
		{
			"renew: epoch", "a lease of another epoch is renewed",
			[]edit{{in: function("renew_leases"), old: "q.owner, q.epoch, v_at", new: "q.owner, l.epoch, v_at"}},
			store("TestStaleLeaseChangesNoRow"),
		},
		{
			"renew: expiry", "an expired lease is renewed",
			[]edit{{in: function("renew_leases"), old: "q.epoch, v_at)", new: "q.epoch, '-infinity')"}},
			store("TestExpiredLeaseIsRejectedEvenWithoutATakeover"),
		},
		{
			"renew: clock after the lock", "a lease that expired during the lock wait is renewed",
			[]edit{
				{in: function("renew_leases"), old: "  v_at := clock_timestamp();\n"},
				{in: function("renew_leases"), old: "  v_at     timestamptz;", new: "  v_at     timestamptz := clock_timestamp();"},
			},
			store("TestARenewalThatWaitedPastExpiryDoesNotReviveTheLease"),
		},
		{
			"renew without lock: expiry", "the fast path renews an expired lease",
			[]edit{{in: function("renew_without_lock"), old: "q.epoch, v_at + c_left)", new: "q.epoch, '-infinity')"}},
			store("TestExpiredLeaseIsRejectedEvenWithoutATakeover"),
		},
		{
			"release: epoch", "a lease of another epoch is released",
			[]edit{{in: function("release_leases"), old: "q.owner, q.epoch, v_at", new: "q.owner, l.epoch, v_at"}},
			store("TestStaleLeaseChangesNoRow"),
		},
		{
			"release: epoch kept", "a release resets the epoch, so old epochs are reused",
			[]edit{
				{in: function("release_leases"), old: "SET owner = NULL, expires_at", new: "SET owner = NULL, epoch = 0, expires_at"},
				trigger("worker_leases_term"), oneTermPerEpoch(),
			},
			store("TestEpochKeepsIncreasingAfterARelease"),
		},
		{
			"fence: owner", "another owner writes the run",
			[]edit{{old: "p_lease.owner = p_owner AND "}},
			store("TestStaleLeaseChangesNoRow"),
		},
		{
			"fence: epoch", "a write from another epoch is accepted",
			[]edit{{old: " AND p_lease.epoch = p_epoch"}},
			store("TestStaleLeaseChangesNoRow"),
		},
		{
			"fence: expiry", "a write under an expired lease is accepted",
			[]edit{{old: " AND p_lease.expires_at > p_at"}},
			store("TestAWriteThatWaitedPastExpiryIsRefused"),
		},
		{
			"write: clock after the lock", "a write is validated against the time before its lock wait",
			[]edit{{in: function("commit_runs"), old: "  v_at := clock_timestamp();", new: "  v_at := v_began;"}},
			store("TestAWriteThatWaitedPastExpiryIsRefused"),
		},
		{
			"write: final state", "a finished run is written again",
			[]edit{
				{old: "    WHEN p_run.status IN ('succeeded','failed','cancelled') THEN 'terminal'\n"},
				{in: function("retire_runs"), old: "  DELETE FROM worker_leases l WHERE l.run_id = ANY (p_runs);\n"},
				trigger("agent_runs_transition"),
			},
			store("TestFinishedRunRejectsFurtherWrites"),
		},
		{
			"single step: fence", "the single-step fast path skips the lease check",
			[]edit{{in: function("commit_step"), old: "p_owner, p_epoch, p_expected, p_kind, v_at", new: "(v_run.lease).owner, (v_run.lease).epoch, p_expected, p_kind, v_at"}},
			store("TestFastPathsDeclineIrregularWrites"),
		},
		{
			"step batch: fence", "the batch fast path skips the lease check",
			[]edit{{in: function("commit_steps"), old: "p_owner[i], p_epoch[i]", new: "v_runs[i].lease.owner, v_runs[i].lease.epoch"}},
			store("TestFastPathsDeclineIrregularWrites"),
		},
		{
			"retry: live run", "a task has two live runs",
			[]edit{
				{in: function("retry_refusal"), old: "NOT IN ('succeeded','failed','cancelled') THEN", new: "IS NULL THEN"},
				{file: schemaSQL, old: "CREATE UNIQUE INDEX agent_runs_one_live_per_task_idx", new: "CREATE INDEX agent_runs_one_live_per_task_idx"},
			},
			store("TestRetryResumesByDefaultAndNeedsAFlagToRepeatEffects"),
		},
		{
			"gate: isolation", "under REPEATABLE READ, a write is validated against a snapshot from before its lock wait",
			[]edit{{old: "IF current_setting('transaction_isolation') <> 'read committed' THEN", new: "IF false THEN"}},
			store("TestFunctionsForceSynchronousCommitAndRequireReadCommitted"),
		},
		{
			"gate: server", "a promoted standby or a copy accepts writes before the failover is acknowledged",
			[]edit{{old: "  IF NOT v_same THEN", new: "  IF false THEN"}},
			store("TestGateRejectsWritesAfterTheServerIdentityChanges"),
		},
		{
			"failover: epoch", "an epoch from the lost history is reused",
			[]edit{{in: function("raise_epochs"), old: "greatest(l.epoch, p_top_epoch) + 1", new: "l.epoch + 1"}},
			failover("TestLossyPromotionHoldsOperationsOfNonIdempotentTools"),
		},
		{
			"heartbeat: lost lease", "work continues after the database reported the lease lost",
			[]edit{{
				file: "pkg/protocol/heartbeat.go", old: "case errors.Is(err, ErrLeaseLost), errors.Is(err, ErrTerminal), errors.Is(err, ErrNotFound):",
				new: "case errors.Is(err, ErrTerminal):",
			}},
			test{"./pkg/protocol", "TestHeartbeatCancelsImmediatelyWhenTheLeaseIsLost"},
		},
	}
}
