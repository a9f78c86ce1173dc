package main

// claims: who may send.
func claims() []mutant {
	const claim = "FUNCTION leasehold.claim_operations_v2("
	const inLane = "FUNCTION leasehold.lock_in_lane("
	const nextLane = "FUNCTION leasehold.next_lane("
	const reread = "  CROSS JOIN LATERAL (SELECT x.status, x.deadline FROM agent_runs x WHERE x.run_id = o.run_id OFFSET 0) r\n"
	const live = " AND r.status IN ('pending','running')\n    AND (r.deadline IS NULL OR r.deadline > v_at)"
	crossed := store("TestAClaimReadsTheRunAfterItHasTheOperation")
	return []mutant{
		{
			"claim: resource in flight", "two operations on one real thing are in flight",
			[]edit{{file: claimSQL, in: "FUNCTION leasehold.resource_is_free(", old: "RETURN NOT EXISTS", new: "RETURN true OR NOT EXISTS"}},
			store("TestOfOneResourceOneOperationIsInFlight"),
		},
		{
			"claim: resource lock", "two claims that cross take two operations on one real thing, or wait for each other",
			[]edit{{
				file: claimSQL, in: "FUNCTION leasehold.lock_resource(",
				old: "NOT pg_try_advisory_xact_lock(hashtextextended(p_tool || ' ' || p_resource, 0))", new: "false",
			}},
			store("TestAClaimThatIsNotCommittedYetHasItsResourceAlready"),
		},
		{
			"claim: resource twice in a batch", "one claim takes two operations on one real thing",
			[]edit{{file: claimSQL, in: inLane, old: "        p_seen := p_seen || v_resource;\n"}},
			store("TestOfOneResourceOneOperationIsInFlight"),
		},
		{
			"approval: the tool's word", "what a tool says needs approval is sent without",
			[]edit{{file: runSQL, in: "FUNCTION leasehold.commit_runs(", old: "CASE WHEN (o.capabilities ->> 'approval')::boolean THEN 'approval' ELSE o.hold END", new: "o.hold"}},
			store("TestAHoldComesFromTheToolsPromiseOrFromTheStep"),
		},
		{
			"approval: request", "an approval counts for another request than the one that was seen",
			[]edit{{file: approvalSQL, old: "v_op.request_digest IS DISTINCT FROM p_digest", new: "false"}},
			store("TestAnApprovalOfAnotherRequestIsRefused"),
		},
		{
			"approval: time", "an approval of long ago is used",
			[]edit{
				{file: claimSQL, in: nextLane, old: " AND (o.approved_until IS NULL OR o.approved_until > now())"},
				{file: claimSQL, in: inLane, old: " AND (o.approved_until IS NULL OR o.approved_until > now())\n        AND o.resource_key", new: " AND o.resource_key"},
				{file: claimSQL, in: claim, old: "\n    AND (o.approved_until IS NULL OR o.approved_until > v_at)"},
			},
			store("TestAnApprovalThatIsNotUsedInTimeIsNone"),
		},
		{
			"approval: single use", "an operation that is being sent is cancelled by a denial",
			[]edit{{file: approvalSQL, old: "IF NOT needs_approval(v_op, v_at) THEN", new: "IF false THEN"}},
			store("TestAnOperationThatNeedsApprovalIsNotSentBeforeItHasOne"),
		},
		{
			"claim: run's state", "an operation of a run that has ended is sent",
			[]edit{
				{file: claimSQL, in: claim, old: reread},
				{file: claimSQL, in: claim, old: live},
			},
			crossed,
		},
		{
			"claim: run read after the lock", "the join of the textbook reads the run before the operation is locked",
			[]edit{
				{file: claimSQL, in: claim, old: reread},
				{file: claimSQL, in: claim, old: live},
				{
					file: claimSQL, in: inLane,
					old: "SELECT o.operation_id FROM tool_operations o\n      WHERE o.status = 'prepared'",
					new: `SELECT o.operation_id FROM tool_operations o JOIN agent_runs r ON r.run_id = o.run_id
      WHERE r.status IN ('pending','running') AND o.status = 'prepared'`,
				},
				{
					file: claimSQL, in: inLane,
					old: "LIMIT p_limit FOR NO KEY UPDATE SKIP LOCKED",
					new: "LIMIT p_limit FOR NO KEY UPDATE OF o SKIP LOCKED",
				},
			},
			crossed,
		},
		{
			"claim: ids first", "UPDATE … WHERE id IN (SELECT … LIMIT n FOR UPDATE SKIP LOCKED) takes more than n",
			[]edit{{
				file: claimSQL, in: claim,
				old: `    FROM unnest(v_found, v_since, v_lanes, v_heads) AS f(id, prepared_at, lane, head) WHERE o.operation_id = ANY (ARRAY[f.id])
`,
				new: `    FROM (SELECT v_at, v_lanes[1], v_at) AS f(prepared_at, lane, head) WHERE o.operation_id IN (
        SELECT x.operation_id FROM tool_operations x WHERE x.status = 'prepared' AND x.hold IS NULL
          AND x.tool_name = p_tools[1] AND x.lane = v_lanes[1] ORDER BY x.updated_at LIMIT p_slots[1] FOR NO KEY UPDATE SKIP LOCKED)
`,
			}},
			store("TestAClaimTakesExactlyTheRowsItLockedUnderAnyPlan"),
		},
		{
			"claim: hold", "what waits for an approval is sent",
			[]edit{
				{file: claimSQL, in: nextLane, old: " AND o.hold IS NULL AND o.tool_name", new: " AND o.tool_name"},
				{
					file: claimSQL, in: inLane,
					old: " AND o.hold IS NULL AND o.tool_name = p_tool AND o.lane = p_lane\n        AND o.updated_at >= p_head",
					new: " AND o.tool_name = p_tool AND o.updated_at >= p_head",
				},
				{file: claimSQL, in: claim, old: " AND o.hold IS NULL AND r.status", new: " AND r.status"},
			},
			store("TestWhatIsHeldForAnApprovalIsNotClaimed"),
		},
		{
			"claim: paused tool", "a tool that asked to be left alone is called",
			[]edit{{
				file: claimSQL, in: claim,
				old: "\n      OR EXISTS (SELECT FROM tool_state s WHERE s.tool_name = p_tools[i] AND s.paused_until > clock_timestamp())",
			}},
			store("TestAPausedToolIsNotClaimed"),
		},
		{
			"fleet limit: slots", "replicas together exceed a tool's concurrency",
			[]edit{{file: toolLimitSQL, old: "p_slots - count(*)", new: "p_slots - 0 * count(*)"}},
			store("TestFleetSlotsBoundAllReplicas"),
		},
		{
			"fleet limit: rate", "replicas together exceed a tool's rate",
			[]edit{{file: toolLimitSQL, old: "v_at) - p_calls", new: "v_at)"}},
			store("TestFleetRateBoundsAllReplicas"),
		},
		{
			"fleet limit: lock", "two crossing claims both use the same room",
			[]edit{{file: claimSQL, in: claim, old: "pg_try_advisory_xact_lock(fleet_lock_key(p_tools[i]))", new: "true"}},
			store("TestCrossingClaimsKeepTheFleetLimitWithoutWaiting"),
		},
		{
			"fleet limit: resend", "a resend ignores the limits",
			[]edit{{file: toolLimitSQL, old: "IF v_fleet.room = 0 THEN", new: "IF false THEN"}},
			store("TestResendsShareTheFleetRate"),
		},
		{
			"fleet limit: resend in flight", "a resend in flight uses no slot",
			[]edit{{file: toolLimitSQL, old: "IF v_usage.resend_ids <> '{}' THEN", new: "IF false THEN"}},
			store("TestResendsShareTheFleetSlots"),
		},
		{
			"claim: bound", "the lower bound passes a locked operation",
			[]edit{{file: claimSQL, in: claim, old: "f.lane, f.head, NULL::text", new: "f.lane, f.prepared_at, NULL::text"}},
			store("TestClaimBoundDoesNotPassLockedOperations"),
		},
		{
			"claim: gate", "claims go on while the gate is closed",
			[]edit{{file: claimSQL, in: claim, old: "  PERFORM enter_gate(true);\n"}},
			store("TestAClosedGateRefusesWritesAndKeepsEvidence"),
		},
		{
			"claim: journaled", "a byte may leave of which the ledger knows nothing",
			[]edit{{file: claimSQL, in: claim, old: "AS f(id, revision);\n", new: "AS f(id, revision) WHERE false;\n"}},
			store("TestAResultCountsOnlyWithItsClaimsOwnerRevisionAndDigest"),
		},
		{
			"expired claim: never prepared again", "what may have been sent is put back as if it had not",
			[]edit{
				{
					file: operationSQL, in: "FUNCTION leasehold.expire_claims(", old: "SET status = 'unknown', dispatch_owner = NULL",
					new: "SET status = 'prepared', dispatch_owner = NULL",
				},
				trigger("tool_operations_transition"),
			},
			store("TestADoubtIsConvergedOnlyByEvidence"),
		},
		{
			"expired claim: only expired ones", "a claim that is being used is taken away",
			[]edit{{
				file: operationSQL, in: "FUNCTION leasehold.expire_claims(", old: "o.status = 'dispatching' AND o.dispatch_until <= now()",
				new: "o.status = 'dispatching'",
			}, {
				file: operationSQL, in: "FUNCTION leasehold.expire_claims(", old: "      WHERE o.dispatch_until <= v_at\n",
			}},
			store("TestAResultCountsOnlyWithItsClaimsOwnerRevisionAndDigest"),
		},
	}
}
