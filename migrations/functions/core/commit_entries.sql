-- Writing several journal entries of one run in one transaction, for a workflow that starts many calls or children at once.

-- commit_entries writes several entries as if each had been sent to commit_runs in turn, but writes all or none. An
-- entry registers tool calls, starts a child or receives an event.
--
-- It locks only the lease and the run. It therefore refuses calls that replace an earlier version,
-- and calls whose intent must be compared with that of other operations.
-- outcome: ok | lease_lost | conflict | not_running | terminal | missing | busy | deadline | invalid
CREATE OR REPLACE FUNCTION leasehold.commit_entries(
  p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid,
  p_kind text[], p_step text[], p_payload jsonb[], p_ttl_ms bigint,
  p_op_item integer[], p_op_id text[], p_op_step text[], p_op_version integer[], p_op_tool text[],
  p_op_digest text[], p_op_body jsonb[], p_op_capabilities jsonb[], p_op_hold text[],
  p_lock_timeout_ms integer
) RETURNS TABLE (outcome text, revision bigint, lock_wait_us bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_began      timestamptz := clock_timestamp();
  v_count      integer := cardinality(p_kind);
  v_at         timestamptz;
  v_write      run_write;
  v_operations new_operation[];
  v_refusal    text;
BEGIN
  PERFORM check_batch(ARRAY[p_run], ARRAY[p_ttl_ms]);
  -- Lock and check the run once, as for a single write of kind 'plan'.
  v_write := (lock_writes(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch], ARRAY[p_expected], ARRAY[p_call], '{plan}', '{NULL}',
                          ARRAY[p_ttl_ms], '{NULL}', '{}', '{}', lock_wait_ms(1, p_lock_timeout_ms)))[1];
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  v_refusal := (check_writes(ARRAY[v_write], '{}', true, v_at))[1].outcome;
  IF v_refusal IS NULL THEN
    v_operations := ARRAY(
      SELECT ROW(o.*, p_run, p_epoch, lane_of((v_write.run).priority, (v_write.run).tenant_id))::new_operation
      FROM unnest(p_op_item, p_op_id, p_op_step, p_op_version, p_op_tool, p_op_digest, p_op_body, p_op_capabilities, p_op_hold) AS o(item));
    v_refusal := check_entries(v_write, p_kind, p_step, p_payload, v_operations);
  END IF;

  lock_wait_us := extract(epoch FROM v_at - v_began) * 1000000;
  IF v_refusal IS NULL THEN
    PERFORM write_entries(v_write, p_kind, p_step, p_payload, v_operations, v_at);
    RETURN QUERY SELECT 'ok', p_expected + v_count, lock_wait_us;
  ELSE
    RETURN QUERY SELECT e.outcome, CASE e.outcome WHEN 'ok' THEN p_expected + v_count ELSE e.revision END, lock_wait_us
                 FROM explain_refusal(p_run, p_expected, p_call, v_refusal) e;
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.commit_entries TO leasehold_worker;

-- check_entries returns 'invalid' if the entries cannot be written together, and otherwise null. It gives no finer reason. To
-- learn why an entry's calls are refused, the worker must send that entry to commit_runs.
CREATE OR REPLACE FUNCTION leasehold.check_entries(
  p_write leasehold.run_write, p_kinds text[], p_steps text[], p_payloads jsonb[], p_operations leasehold.new_operation[]
) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF (cardinality(p_kinds) BETWEEN 1 AND 100) IS NOT TRUE OR EXISTS (
       SELECT FROM unnest(p_kinds, p_steps, p_payloads) AS e(kind, step_id, payload)
       WHERE (e.kind = 'plan' OR (e.kind = 'event' AND event_action(e.payload) IN ('start','receive'))) IS NOT TRUE) THEN
    RETURN 'invalid';
  END IF;
  IF cardinality(p_operations) = 0 THEN
    RETURN NULL;
  END IF;
  RETURN (
    SELECT 'invalid' FROM unnest(p_operations) o
    HAVING bool_or(p_kinds[o.item] IS DISTINCT FROM 'plan' OR o.capabilities ?| '{intent_key,once_within_ms}'
                   OR EXISTS (SELECT FROM rules_of(o.tool_name) r WHERE lacks_rules(o.capabilities, r.required, true)))
        OR count(DISTINCT o.step_id COLLATE "C") < count(*)
        OR cardinality(check_plans(array_fill(p_write, ARRAY[cardinality(p_kinds)]), p_payloads, p_operations, '{}')) > 0);
END $$;

-- write_entries journals and applies checked entries. Their timestamps are a microsecond apart, because a replay uses
-- the timestamp to find the entry that registered an operation. The spacing also keeps child runs and tool calls in
-- order, because the queues take the oldest first.
CREATE OR REPLACE FUNCTION leasehold.write_entries(
  p_write leasehold.run_write, p_kinds text[], p_steps text[], p_payloads jsonb[], p_operations leasehold.new_operation[], p_at timestamptz
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_spacing CONSTANT interval := '1 microsecond';
  v_run     uuid := p_write.run_id;
BEGIN
  INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
  SELECT v_run, p_write.expected + e.i, e.kind, e.step_id, journaled_payload(e.kind, e.payload),
         p_write.owner, p_write.epoch, p_write.call_id, p_at + (e.i - 1) * v_spacing
  FROM unnest(p_kinds, p_steps, p_payloads) WITH ORDINALITY AS e(kind, step_id, payload, i);
  -- The trigger agent_runs_transition allows one revision for each update.
  FOR i IN 1 .. cardinality(p_kinds) LOOP
    UPDATE agent_runs r SET revision = r.revision + 1, attempts = 0, updated_at = p_at WHERE r.run_id = v_run;
  END LOOP;
  IF p_write.ttl_ms IS NOT NULL THEN
    UPDATE worker_leases l SET expires_at = p_at + p_write.ttl_ms * interval '1 millisecond', updated_at = p_at WHERE l.run_id = v_run;
  END IF;
  IF cardinality(p_operations) > 0 THEN
    PERFORM write_plans(p_operations, p_payloads, p_at, v_spacing);
  END IF;
  PERFORM apply_events(array_agg(v_run), array_agg(e.payload), array_agg(p_at + (e.i - 1) * v_spacing))
  FROM unnest(p_kinds, p_payloads) WITH ORDINALITY AS e(kind, payload, i) WHERE e.kind = 'event' HAVING count(*) > 0;
END $$;
