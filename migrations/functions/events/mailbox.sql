-- Journal entries of the kind 'event' send a signal, receive one or a child's outcome, start or adopt a child, or cancel steps. The
-- functions here carry out that action in the transaction that writes the entry. Their caller, commit_runs or commit_entries, has
-- locked the run and checked its lease.

-- apply_events applies the entry p_payloads[i] of the run p_runs[i], at p_times[i]. An entry that adopts a child or
-- cancels steps must be the only element of p_payloads.
CREATE OR REPLACE FUNCTION leasehold.apply_events(p_runs uuid[], p_payloads jsonb[], p_times timestamptz[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  CASE event_action(p_payloads[1])
  WHEN 'adopt' THEN
    PERFORM adopt_child(p_runs[1], p_payloads[1] #>> '{child,task_id}', p_payloads[1] -> 'child' ? 'resume', p_times[1]);
  WHEN 'cancel' THEN
    PERFORM cancel_steps(p_runs[1], p_payloads[1] -> 'cancel', p_times[1]);
  ELSE
    PERFORM receive_events(array_agg(e.run_id), array_agg((e.payload #>> '{received,event_id}')::bigint))
    FROM unnest(p_runs, p_payloads) AS e(run_id, payload)
    WHERE event_action(e.payload) = 'receive' AND NOT e.payload -> 'received' ? 'again' HAVING count(*) > 0;
    PERFORM move_signal_key(e.run_id, e.payload -> 'received') FROM unnest(p_runs, p_payloads) AS e(run_id, payload)
    WHERE e.payload -> 'received' ?| '{invalid,again}';
    PERFORM start_children(array_agg(e.run_id), array_agg(e.payload -> 'child'), array_agg(e.at))
    FROM unnest(p_runs, p_payloads, p_times) AS e(run_id, payload, at) WHERE event_action(e.payload) = 'start' HAVING count(*) > 0;
    PERFORM send_family_signal(e.run_id, e.payload) FROM unnest(p_runs, p_payloads) AS e(run_id, payload) WHERE event_action(e.payload) = 'send';
    PERFORM forget_inherited_undos(e.payload ->> 'discharged_child') FROM unnest(p_payloads) AS e(payload) WHERE e.payload ? 'discharged_child';
  END CASE;
END $$;

-- receive_events takes the event p_ids[i] out of the mailbox of the run p_runs[i].
CREATE OR REPLACE FUNCTION leasehold.receive_events(p_runs uuid[], p_ids bigint[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_count integer;
BEGIN
  UPDATE run_events e SET received = true FROM unnest(p_runs, p_ids) AS r(run_id, event_id)
  -- With plain equality, the planner could choose an index on run_id. IS NOT DISTINCT FROM leaves it only the primary key.
  WHERE e.event_id = ANY (ARRAY[r.event_id]) AND (e.run_id, e.received) IS NOT DISTINCT FROM (r.run_id, false);
  GET DIAGNOSTICS v_count = ROW_COUNT;
  IF v_count < cardinality(p_ids) THEN
    RAISE EXCEPTION 'the run has no such unreceived event' USING ERRCODE = 'LH003';
  END IF;
END $$;

-- move_signal_key frees the deduplication key of a signal that the workflow cannot read, so that its sender can correct it. The signal
-- keeps the key with a suffix. If later code receives the signal after all, it gets its key back. That is refused if a later signal
-- has used the key, because the workflow would receive both.
CREATE OR REPLACE FUNCTION leasehold.move_signal_key(p_run uuid, p_receipt jsonb) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  c_suffix CONSTANT text := ' (invalid)';
  v_event  record;
  v_key    text;
BEGIN
  SELECT e.event_id, e.task_id, e.name, e.key INTO v_event FROM run_events e
  WHERE e.event_id = (p_receipt ->> 'event_id')::bigint AND (e.run_id, e.received) IS NOT DISTINCT FROM (p_run, true);
  IF NOT FOUND THEN
    RAISE EXCEPTION 'the run has no such received event' USING ERRCODE = 'LH003';
  END IF;
  v_key := CASE WHEN p_receipt ? 'again' THEN left(v_event.key, -length(c_suffix)) ELSE v_event.key || c_suffix END;
  IF p_receipt ? 'again' AND EXISTS (
    SELECT FROM run_events e WHERE e.task_id = v_event.task_id AND e.key IN (v_key, v_event.key) AND e.name = v_event.name AND e.event_id > v_event.event_id)
  THEN
    RAISE EXCEPTION 'a later signal has the same key' USING ERRCODE = 'LH003';
  END IF;
  UPDATE run_events e SET key = v_key WHERE e.event_id = v_event.event_id AND v_key IS NOT NULL;
END $$;

-- read_events returns the oldest unreceived event of each name, if the caller holds the run's lease. For the end of a child,
-- data is the child's result or failure. If the child did not succeed, effects lists the effects of its family.
--
-- Two events are computed instead of stored. 'compensated/<child>' exists while child_compensated is true, and has the
-- child's status and effects_left. 'interrupt/' exists while has_interrupt is true.
CREATE OR REPLACE FUNCTION leasehold.read_events(p_run uuid, p_owner text, p_epoch bigint, p_names text[])
RETURNS TABLE (event_id bigint, name text, data jsonb, sender text, status text, created_at timestamptz, effects jsonb, from_submitter boolean)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_held uuid[] := held_runs(ARRAY[p_run], ARRAY[p_owner], ARRAY[p_epoch]);
BEGIN
  RETURN QUERY
    SELECT e.event_id, e.name,
           coalesce(e.data, c.result, CASE WHEN c.status <> 'succeeded' THEN with_agent_report(p_run, e.name, c.failure, c.effects) END, 'null'),
           coalesce(e.sender, ''), coalesce(c.status, ''), e.created_at, c.effects,
           coalesce(e.from_submitter, labels_a_submitter(e.sender))
    FROM unnest(p_names) AS n(name)
    CROSS JOIN LATERAL (SELECT * FROM run_events x WHERE x.run_id = v_held[1] AND x.name = n.name AND NOT x.received
                        ORDER BY x.event_id LIMIT 1) e
    LEFT JOIN LATERAL (SELECT x.status, x.result, x.failure, CASE WHEN x.status <> 'succeeded' THEN family_effects(e.name) END AS effects
                       FROM all_runs x WHERE x.run_id = e.child_run_id LIMIT 1) c ON true
    UNION ALL
    SELECT 0, 'interrupt/', 'null', '', '', clock_timestamp(), NULL, false WHERE CASE WHEN 'interrupt/' = ANY (p_names) THEN has_interrupt(v_held[1]) END
    UNION ALL
    SELECT 0, n.name, 'null', '', r.status, clock_timestamp(), effects_left(r.task_id, r.status = 'succeeded'), false
    FROM (SELECT x.name FROM unnest(p_names) AS x(name) WHERE starts_with(x.name, 'compensated/') AND child_compensated(v_held[1], x.name) OFFSET 0) n
    CROSS JOIN LATERAL (SELECT x.active_run_id FROM agent_tasks x WHERE x.task_id = substr(n.name, length('compensated/') + 1) OFFSET 0) t
    CROSS JOIN LATERAL (SELECT * FROM stored_runs(ARRAY[t.active_run_id]) OFFSET 0) r;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.read_events TO leasehold_worker;
CREATE OR REPLACE TRIGGER run_events_identity
  BEFORE UPDATE OF event_id, task_id, name, data, sender, from_submitter, sender_run, to_task, child_run_id, created_at ON leasehold.run_events
  FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('an event''s content never changes');
CREATE OR REPLACE TRIGGER run_events_once BEFORE UPDATE OF run_id, received ON leasehold.run_events
  FOR EACH ROW WHEN (old.received) EXECUTE FUNCTION leasehold.refuse_illegal('an event is received once');

-- family_effects returns up to 100 effects that exist or may appear in a family, as a JSON array, or null if there are none. A
-- task whose effects cannot all be listed gets an entry without an operation. That applies if the task is live, if its earlier
-- runs had effects and are purged, or if a failover may have lost the record of its calls.
CREATE OR REPLACE FUNCTION leasehold.family_effects(p_task text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN (
    SELECT jsonb_agg(jsonb_strip_nulls(to_jsonb(e) || jsonb_build_object('undone', (
             SELECT true FROM find_operation(e.operation_id) o
             WHERE CASE WHEN e.operation_id IS NOT NULL THEN effect_state(o, true) IN ('undone','being_undone') END)))
           ORDER BY e.task_id, e.operation_id) FROM (
      SELECT f.task_id COLLATE "C", o.operation_id, o.tool_name AS tool, o.status
      FROM family_runs(p_task) f CROSS JOIN LATERAL (
        SELECT x.operation_id, x.tool_name, x.status, x.capabilities FROM all_operations x WHERE x.run_id = f.run_id
        UNION ALL SELECT NULL, NULL, NULL, NULL WHERE f.status IN ('pending','running')
          OR (SELECT t.active_run_id = f.run_id AND (t.effects_purged OR lost_in_failover(f.run_id) OR has_lost_effects(f.run_id))
              FROM agent_tasks t WHERE t.task_id = f.task_id) OFFSET 0) o
      WHERE o.operation_id IS NULL OR may_have_effect(o.operation_id, o.status, o.capabilities)
      ORDER BY 1, 2 LIMIT 100) e);
END $$;
