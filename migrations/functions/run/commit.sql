-- The protected write: the one way in which a worker changes a run.
--
-- commit_runs takes many writes of many runs in one call (a group commit), each
-- judged on its own. Order of events, the same for every write:
--   1. lock leases, then runs (then the operations that a park or a failure
--      touches), each set in one fixed order. A call with more than one item
--      never waits for a lock while it holds others: what it cannot lock is
--      'busy' and is retried alone, with a short lock timeout.
--   2. enter the gate, take the clock.
--   3. a journal row with this call id is this call's own earlier commit, whose
--      reply was lost: it is recognised BEFORE the lease is judged, so that
--      your own committed write is never reported as a lost lease.
--   4. judge lease (owner, epoch, expiry), status, revision.
--   5. write: journal, run, lease (renewed if the write says for how long),
--      operations, waits, queue.
-- Outcomes are values: one bad item never fails its neighbours.
-- outcome: ok | ready | lease_lost | conflict | not_running | terminal | missing
--        | busy | intent_mismatch | open_operations | deadline | invalid

CREATE OR REPLACE FUNCTION leasehold.commit_runs(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_expected bigint[], p_call uuid[],
  p_kind text[], p_step text[], p_payload jsonb[], p_ttl_ms bigint[], p_delay_ms bigint[],
  p_op_item integer[], p_op_id text[], p_op_step text[], p_op_version integer[], p_op_tool text[],
  p_op_digest text[], p_op_body jsonb[], p_op_capabilities jsonb[], p_op_hold text[],
  p_wait_item integer[], p_wait_op text[],
  p_lock_timeout_ms integer
) RETURNS TABLE (item integer, outcome text, revision bigint, lock_wait_us bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_began    timestamptz := clock_timestamp();
  v_at       timestamptz;
  v_n        integer := cardinality(p_run);
  v_wait_us  bigint;
  v_leases   uuid[];
  v_runs     uuid[];
  v_ops      text[];
  v_failing  uuid[] := '{}';
  v_earlier  text[] := '{}';
  v_outcome  text[];
  v_revision bigint[];
  v_bad      integer[];
  v_ok       integer[];
  v_once     integer[];  -- the items that call a tool with once_within
  v_ending   uuid[];
  v_resumes  boolean;
  v_waits    jsonb[];  -- {item, keys} for each park that waits for more than time
BEGIN
  IF v_n IS NULL OR v_n = 0 OR v_n > 100 THEN
    RAISE EXCEPTION 'a call holds 1 to 100 writes, got %', coalesce(v_n, 0) USING ERRCODE = 'LH003';
  END IF;
  IF v_n > 1 AND (SELECT count(DISTINCT r.id) FROM unnest(p_run) AS r(id)) <> v_n THEN
    RAISE EXCEPTION 'a call holds at most one write of a run' USING ERRCODE = 'LH003';
  END IF;
  PERFORM checked_ttl(t.ms, 'lease ttl') FROM unnest(p_ttl_ms) AS t(ms)
  WHERE t.ms NOT BETWEEN 1 AND 3600000;  -- a call for each would cost more than the rest of this

  -- 1. Locks.
  IF p_lock_timeout_ms > 0 AND v_n = 1 THEN
    PERFORM set_config('lock_timeout', p_lock_timeout_ms::text, true);
    v_leases := ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.run_id = p_run[1] FOR NO KEY UPDATE);
    PERFORM enter_gate(false);
    v_runs := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.run_id = ANY (v_leases) FOR NO KEY UPDATE);
  ELSE
    v_leases := ARRAY(SELECT l.run_id FROM worker_leases l WHERE l.run_id = ANY (p_run)
                      ORDER BY l.run_id FOR NO KEY UPDATE SKIP LOCKED);
    PERFORM enter_gate(false);
    v_runs := ARRAY(SELECT r.run_id FROM agent_runs r WHERE r.run_id = ANY (v_leases)
                    ORDER BY r.run_id FOR NO KEY UPDATE SKIP LOCKED);
  END IF;
  IF 'fail' = ANY (p_kind) THEN
    v_failing := ARRAY(SELECT q.run_id FROM unnest(p_run, p_kind) AS q(run_id, kind)
                       WHERE q.kind = 'fail' AND q.run_id = ANY (v_runs));
  END IF;
  IF EXISTS (SELECT FROM unnest(p_op_version) AS v(n) WHERE v.n > 1) THEN
    v_earlier := open_versions(p_run, p_op_item, p_op_step, p_op_version);
  END IF;
  IF cardinality(p_wait_op) > 0 OR cardinality(v_failing) > 0 OR cardinality(v_earlier) > 0 THEN
    IF p_lock_timeout_ms > 0 AND v_n = 1 THEN
      v_ops := ARRAY(SELECT o.operation_id FROM tool_operations o
                     WHERE o.operation_id = ANY (p_wait_op)
                        OR (o.run_id = ANY (v_failing) AND o.status = 'prepared')
                        OR o.operation_id = ANY (v_earlier)
                     ORDER BY o.operation_id FOR NO KEY UPDATE);
    ELSE
      v_ops := ARRAY(SELECT o.operation_id FROM tool_operations o
                     WHERE o.operation_id = ANY (p_wait_op)
                        OR (o.run_id = ANY (v_failing) AND o.status = 'prepared')
                        OR o.operation_id = ANY (v_earlier)
                     ORDER BY o.operation_id FOR NO KEY UPDATE SKIP LOCKED);
    END IF;
  END IF;

  -- 2. The clock, after the last lock.
  v_at := clock_timestamp();
  v_wait_us := extract(epoch FROM v_at - v_began) * 1000000;

  -- 3 and 4. Every statement sees what was committed before it began, so this
  -- one sees the rows as they are under our locks.
  SELECT array_agg(x.outcome ORDER BY x.i), array_agg(x.revision ORDER BY x.i), bool_or(x.resumes)
  INTO v_outcome, v_revision, v_resumes
  FROM (
    SELECT q.i,
      CASE
        WHEN j.run_id IS NOT NULL THEN 'repeat'
        WHEN r.run_id IS NULL THEN 'missing'
        WHEN l.run_id IS NULL AND r.status IN ('succeeded','failed','cancelled') THEN 'terminal'
        WHEN l.run_id IS NULL OR NOT q.run_id = ANY (v_runs) THEN 'busy'
        WHEN l.owner IS DISTINCT FROM q.owner OR l.epoch IS DISTINCT FROM q.epoch OR l.expires_at <= v_at
          THEN 'lease_lost'
        WHEN r.status IN ('succeeded','failed','cancelled') THEN 'terminal'
        WHEN q.kind = 'start' AND r.status <> 'pending' THEN 'conflict'
        WHEN q.kind <> 'start' AND r.status = 'pending' THEN 'not_running'
        WHEN r.revision IS DISTINCT FROM q.expected THEN 'conflict'
        WHEN q.kind NOT IN ('start','step','plan','checkpoint','note','event','park','retry','complete','fail') THEN 'invalid'
        WHEN q.kind = 'plan' AND r.deadline <= v_at THEN 'deadline'
        WHEN q.kind = 'event' AND r.deadline <= v_at THEN 'deadline'
        -- These wait for further locks, which only a write that is alone may do.
        WHEN NOT (p_lock_timeout_ms > 0 AND v_n = 1) AND CASE q.kind
            WHEN 'event' THEN p_payload[q.i] ? 'cancel' OR p_payload[q.i] -> 'child' ? 'adopt'
            WHEN 'complete' THEN p_step[q.i] = 'continue-as-new' END THEN 'busy'
        ELSE 'ok'
      END AS outcome,
      CASE WHEN j.run_id IS NOT NULL THEN j.revision ELSE r.revision END AS revision,
      r.resumed_from IS NOT NULL AS resumes
    FROM unnest(p_run, p_owner, p_epoch, p_expected, p_call, p_kind) WITH ORDINALITY
           AS q(run_id, owner, epoch, expected, call_id, kind, i)
    -- By key, each in a query of its own: left to itself the planner may compare
    -- all with all, and a plan is kept for the session's life.
    LEFT JOIN LATERAL (SELECT * FROM worker_leases x WHERE x.run_id = q.run_id OFFSET 0) l ON true
    LEFT JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = q.run_id OFFSET 0) r ON true
    LEFT JOIN LATERAL (SELECT x.run_id, x.revision FROM run_journal x
                       WHERE x.run_id = q.run_id AND x.revision = q.expected + 1 AND x.call_id = q.call_id OFFSET 0) j ON true
  ) x;

  IF cardinality(p_op_id) > 0 THEN
    -- An operation id says tenant, run, step and effect version, and nothing
    -- else; a second registration must be the same intent.
    SELECT array_agg(DISTINCT o.item) INTO v_bad
    FROM unnest(p_op_item, p_op_id, p_op_step, p_op_version) AS o(item, id, step_id, version)
    LEFT JOIN agent_runs r ON r.run_id = ANY (ARRAY[p_run[o.item]])
    WHERE o.id IS DISTINCT FROM r.tenant_id || '/' || r.run_id::text || '/' || o.step_id || '/' || o.version::text
       OR o.step_id !~ '^[A-Za-z0-9._:-]+$' OR octet_length(o.step_id) > 128 OR o.version < 1 OR octet_length(o.id) > 255
       OR p_kind[o.item] <> 'plan';
    v_outcome := mark(v_outcome, v_bad, 'invalid');
    -- What the tool's promise names in a request must be there: the real resource
    -- of which it takes one operation at a time, and the intent.
    SELECT array_agg(o.item) FILTER (WHERE lacks_intent(o.capabilities, o.body)
                                        OR (o.capabilities ? 'resource_key' AND resource_of(o.capabilities, o.body) IS NULL)),
           array_agg(o.item) FILTER (WHERE o.capabilities ? 'once_within_ms')
    INTO v_bad, v_once
    FROM unnest(p_op_item, p_op_body, p_op_capabilities) AS o(item, body, capabilities);
    v_outcome := mark(v_outcome, v_bad, 'invalid');
    SELECT array_agg(DISTINCT o.item) INTO v_bad
    FROM unnest(p_op_item, p_op_id, p_op_step, p_op_version, p_op_tool, p_op_digest)
           WITH ORDINALITY AS o(item, id, step_id, version, tool, digest, i)
    CROSS JOIN LATERAL (SELECT * FROM tool_operations x
                        WHERE x.run_id = p_run[o.item] AND x.step_id = o.step_id AND x.effect_version >= o.version
                        OFFSET 0) t
    WHERE (t.effect_version = o.version AND (t.operation_id <> o.id OR t.tool_name <> o.tool OR t.request_digest <> o.digest))
       -- A step does not go back to an earlier version of its effect.
       OR (t.effect_version > o.version AND NOT EXISTS (SELECT FROM tool_operations x WHERE x.operation_id = o.id OFFSET 0));
    v_outcome := mark(v_outcome, v_bad, 'intent_mismatch');
    -- One step of a run twice in one call: two intents under one id, or two
    -- versions of one effect.
    SELECT array_agg(o.item) INTO v_bad
    FROM (SELECT o.item
          FROM unnest(p_op_item, p_op_step, p_op_version, p_op_tool, p_op_digest) AS o(item, step_id, version, tool, digest)
          GROUP BY o.item, o.step_id
          HAVING count(*) > 1 AND (min(o.version) <> max(o.version) OR min(o.tool) <> max(o.tool)
                                   OR min(o.digest) <> max(o.digest))) o;
    v_outcome := mark(v_outcome, v_bad, 'intent_mismatch');
    -- A run that resumes another one has that one's effects: the same step
    -- would cause its effect a second time, under a second id. Asked only if
    -- there is such a run: left to itself the planner begins with all that ever
    -- resumed another.
    IF v_resumes THEN
      SELECT array_agg(DISTINCT o.item) INTO v_bad
      FROM unnest(p_op_item, p_op_step, p_op_version) AS o(item, step_id, version)
      CROSS JOIN LATERAL (SELECT r.resumed_from FROM agent_runs r WHERE r.run_id = p_run[o.item] OFFSET 0) r
      CROSS JOIN LATERAL run_ancestry(r.resumed_from) a
      JOIN tool_operations t ON t.run_id = a.run_id AND t.step_id = o.step_id AND t.effect_version >= o.version
      WHERE t.status = 'succeeded';
      v_outcome := mark(v_outcome, v_bad, 'intent_mismatch');
    END IF;
    IF cardinality(v_earlier) > 0 THEN
      SELECT array_agg(DISTINCT o.item) INTO v_bad
      FROM unnest(p_op_item, p_op_step, p_op_version) AS o(item, step_id, version)
      JOIN tool_operations t ON t.run_id = p_run[o.item] AND t.step_id = o.step_id AND t.effect_version < o.version
      WHERE t.status IN ('dispatching','unknown');
      v_outcome := mark(v_outcome, v_bad, 'open_operations');
      SELECT array_agg(DISTINCT o.item) INTO v_bad
      FROM unnest(p_op_item, p_op_step, p_op_version) AS o(item, step_id, version)
      JOIN tool_operations t ON t.run_id = p_run[o.item] AND t.step_id = o.step_id AND t.effect_version < o.version
      WHERE t.status = 'prepared' AND NOT t.operation_id = ANY (v_ops);
      v_outcome := mark(v_outcome, v_bad, 'busy');
    END IF;
    -- An earlier version was sent after the worker read it as unsent. This check comes last,
    -- so that it sees a claim that was committed between the two above.
    IF 1 < ANY (p_op_version) THEN
      SELECT array_agg(DISTINCT o.item) INTO v_bad
      FROM unnest(p_op_item, p_op_id, p_op_step) AS o(item, id, step_id)
      CROSS JOIN LATERAL (SELECT x.status FROM tool_operations x WHERE x.run_id = p_run[o.item] AND x.step_id = o.step_id OFFSET 0) e
      WHERE e.status IN ('dispatching','unknown','succeeded')
        AND p_payload[o.item] -> 'calls' @> jsonb_build_array(jsonb_build_object('operation_id', o.id, 'once', true));
      v_outcome := mark(v_outcome, v_bad, 'open_operations');
    END IF;
  END IF;

  IF 'complete' = ANY (p_kind) THEN
    SELECT array_agg(DISTINCT q.i) INTO v_bad
    FROM unnest(p_run, p_kind) WITH ORDINALITY AS q(run_id, kind, i)
    CROSS JOIN LATERAL (SELECT x.status FROM tool_operations x WHERE x.run_id = q.run_id OFFSET 0) o
    WHERE q.kind = 'complete' AND o.status IN ('prepared','dispatching','unknown');
    v_outcome := mark(v_outcome, v_bad, 'open_operations');
  END IF;

  IF cardinality(v_failing) > 0 THEN
    -- A prepared operation that somebody is claiming right now: alone next time.
    SELECT array_agg(DISTINCT q.i) INTO v_bad
    FROM unnest(p_run, p_kind) WITH ORDINALITY AS q(run_id, kind, i)
    CROSS JOIN LATERAL (SELECT x.operation_id, x.status FROM tool_operations x WHERE x.run_id = q.run_id OFFSET 0) o
    WHERE q.kind = 'fail' AND o.status = 'prepared' AND NOT o.operation_id = ANY (v_ops);
    v_outcome := mark(v_outcome, v_bad, 'busy');
  END IF;

  IF cardinality(p_wait_op) > 0 THEN
    SELECT array_agg(DISTINCT w.item) INTO v_bad
    FROM unnest(p_wait_item, p_wait_op) AS w(item, id)
    LEFT JOIN tool_operations o ON o.operation_id = ANY (ARRAY[w.id])
    WHERE o.run_id IS DISTINCT FROM p_run[w.item] OR p_kind[w.item] <> 'park';
    v_outcome := mark(v_outcome, v_bad, 'invalid');
    SELECT array_agg(DISTINCT w.item) INTO v_bad
    FROM unnest(p_wait_item, p_wait_op) AS w(item, id) WHERE NOT w.id = ANY (v_ops);
    v_outcome := mark(v_outcome, v_bad, 'busy');
  END IF;
  IF 'park' = ANY (p_kind) THEN
    v_waits := ARRAY(
      SELECT jsonb_build_object('item', q.i, 'keys', open_keys(q.run_id, w.operations, q.payload))
      FROM unnest(p_run, p_kind, p_payload) WITH ORDINALITY AS q(run_id, kind, payload, i)
      CROSS JOIN LATERAL (SELECT array_agg(x.id) FROM unnest(p_wait_item, p_wait_op) AS x(item, id) WHERE x.item = q.i) AS w(operations)
      WHERE q.kind = 'park' AND (w.operations IS NOT NULL OR q.payload ? 'events'));
    SELECT array_agg((w.wait -> 'item')::integer) INTO v_bad FROM unnest(v_waits) AS w(wait) WHERE w.wait -> 'keys' = '[]';
    v_outcome := mark(v_outcome, v_bad, 'ready');
    -- A park that nothing would ever end.
    SELECT array_agg(q.i) INTO v_bad
    FROM unnest(p_kind, p_delay_ms) WITH ORDINALITY AS q(kind, delay_ms, i)
    WHERE q.kind = 'park' AND q.delay_ms IS NULL AND NOT q.i = ANY (p_wait_item) AND (p_payload[q.i] ? 'events') IS NOT TRUE;
    v_outcome := mark(v_outcome, v_bad, 'invalid');
  END IF;

  -- 5. The writes.
  v_ok := ARRAY(SELECT o.i FROM unnest(v_outcome) WITH ORDINALITY AS o(outcome, i) WHERE o.outcome = 'ok');
  IF cardinality(v_ok) > 0 THEN
    INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
    SELECT p_run[k.i], p_expected[k.i] + 1, p_kind[k.i], p_step[k.i],
           -- A child's input is stored with the child; replay needs only its digest.
           CASE p_kind[k.i] WHEN 'event' THEN p_payload[k.i] #- '{child,input}' ELSE p_payload[k.i] END,
           p_owner[k.i], p_epoch[k.i], p_call[k.i], v_at
    FROM unnest(v_ok) AS k(i);

    v_ending := ARRAY(SELECT p_run[k.i] FROM unnest(v_ok) AS k(i) WHERE p_kind[k.i] IN ('complete','fail'));
    IF 'fail' = ANY (p_kind) THEN
      PERFORM cancel_prepared(v_ending, v_at);
    END IF;
    UPDATE agent_runs r
    SET revision    = r.revision + 1,
        status      = CASE p_kind[k.i] WHEN 'complete' THEN 'succeeded' WHEN 'fail' THEN 'failed' ELSE 'running' END,
        checkpoint  = CASE p_kind[k.i] WHEN 'checkpoint' THEN coalesce(p_payload[k.i], 'null') ELSE r.checkpoint END,
        result      = CASE p_kind[k.i] WHEN 'complete' THEN coalesce(p_payload[k.i], 'null') ELSE r.result END,
        failure     = CASE p_kind[k.i] WHEN 'fail' THEN coalesce(p_payload[k.i], 'null') ELSE r.failure END,
        journal_format = CASE WHEN k.i = ANY (v_once) THEN greatest(r.journal_format, 3)
                              WHEN p_kind[k.i] IN ('note','event') OR (p_kind[k.i] = 'park' AND p_payload[k.i] ? 'events')
                              THEN greatest(r.journal_format, 2) ELSE r.journal_format END,
        attempts    = CASE WHEN p_kind[k.i] = 'checkpoint' AND p_step[k.i] = 'repeated' THEN r.attempts
                           WHEN p_kind[k.i] IN ('step','plan','checkpoint','event') THEN 0
                           WHEN p_kind[k.i] = 'park' THEN greatest(r.attempts - 1, 0)
                           ELSE r.attempts END,
        updated_at  = v_at,
        finished_at = CASE WHEN p_kind[k.i] IN ('complete','fail') THEN v_at END
    FROM unnest(v_ok) AS k(i)
    WHERE r.run_id = ANY (ARRAY[p_run[k.i]]);

    UPDATE worker_leases l
    SET owner      = CASE WHEN p_kind[k.i] IN ('park','retry') THEN NULL ELSE l.owner END,
        expires_at = CASE WHEN p_kind[k.i] IN ('park','retry') THEN v_at
                          ELSE v_at + p_ttl_ms[k.i] * interval '1 millisecond' END,
        updated_at = v_at
    FROM unnest(v_ok) AS k(i)
    WHERE l.run_id = ANY (ARRAY[p_run[k.i]]) AND p_kind[k.i] NOT IN ('complete','fail')
      AND (p_ttl_ms[k.i] IS NOT NULL OR p_kind[k.i] IN ('park','retry'));

    IF cardinality(v_earlier) > 0 THEN
      PERFORM supersede(array_agg(t.operation_id), array_agg(t.version), '{}', v_at)
      FROM (SELECT e.operation_id, max(o.version) AS version
            FROM unnest(p_op_item, p_op_step, p_op_version) AS o(item, step_id, version)
            JOIN tool_operations e ON e.run_id = p_run[o.item] AND e.step_id = o.step_id AND e.effect_version < o.version
            WHERE o.item = ANY (v_ok) AND e.operation_id = ANY (v_earlier)
            GROUP BY e.operation_id) t;
    END IF;
    IF cardinality(p_op_id) > 0 THEN
      INSERT INTO tool_operations (operation_id, run_id, step_id, effect_version, tool_name, request_digest,
                                   request_body, status, capabilities, registered_incarnation, registered_epoch,
                                   hold, resource_key, intent_key, created_at, updated_at, lane)
      SELECT o.id, p_run[o.item], o.step_id, o.version, o.tool, o.digest, o.body, 'prepared',
             o.capabilities, (SELECT g.incarnation FROM database_gate g), p_epoch[o.item],
             CASE WHEN (o.capabilities ->> 'approval')::boolean THEN 'approval' ELSE o.hold END,
             CASE WHEN o.capabilities ? 'resource_key' THEN resource_of(o.capabilities, o.body) END,
             CASE WHEN o.capabilities ? 'intent_key' THEN value_at_pointer(o.capabilities ->> 'intent_key', o.body) END, v_at, v_at,
             (SELECT lane_of(r.priority, r.tenant_id) FROM agent_runs r WHERE r.run_id = p_run[o.item])
      FROM unnest(p_op_item, p_op_id, p_op_step, p_op_version, p_op_tool, p_op_digest, p_op_body,
                  p_op_capabilities, p_op_hold)
             AS o(item, id, step_id, version, tool, digest, body, capabilities, hold)
      WHERE o.item = ANY (v_ok)
      ORDER BY o.id
      ON CONFLICT (operation_id) DO NOTHING;
      IF EXISTS (SELECT FROM unnest(p_op_capabilities) AS o(capabilities) WHERE o.capabilities ? 'intent_key') THEN
        PERFORM hold_duplicate_intents(p_op_id, v_at);
      END IF;
      IF v_once IS NOT NULL THEN
        PERFORM register_intents(p_op_id, p_op_item, p_payload, v_at);
      END IF;
    END IF;

    IF 'park' = ANY (p_kind) OR 'retry' = ANY (p_kind) THEN
      INSERT INTO run_blocks (run_id)
      SELECT p_run[k.i] FROM unnest(v_ok) AS k(i) WHERE p_kind[k.i] = 'park' AND p_payload[k.i] ? 'blocked'
      ON CONFLICT DO NOTHING;
      INSERT INTO run_waits (run_id, operations, remaining, questions, created_at)
      SELECT p_run[w.item], w.keys, CASE WHEN p_payload[w.item] ? 'any' THEN 1 ELSE cardinality(w.keys) END,
             p_payload[w.item] -> 'questions', v_at
      FROM unnest(v_waits) AS x(wait), jsonb_to_record(x.wait) AS w(item integer, keys text[])
      WHERE w.item = ANY (v_ok) ORDER BY p_run[w.item];
      -- A run with a deadline is looked at when the deadline comes, whatever it
      -- waits for.
      INSERT INTO run_queue AS x (run_id, workflow, queue, priority, available_at, ready, run_created_at)
      SELECT r.run_id, r.workflow, r.queue, r.priority, t.wake, t.wake <= v_at, r.created_at
      FROM unnest(v_ok) AS k(i)
      CROSS JOIN LATERAL (SELECT * FROM agent_runs x WHERE x.run_id = p_run[k.i] OFFSET 0) r
      CROSS JOIN LATERAL (SELECT least(v_at + p_delay_ms[k.i] * interval '1 millisecond', r.deadline) AS wake) t
      WHERE p_kind[k.i] IN ('park','retry') AND t.wake IS NOT NULL
      ORDER BY r.run_id
      ON CONFLICT (run_id) DO UPDATE
        SET available_at = least(x.available_at, excluded.available_at), ready = x.ready OR excluded.ready;
    END IF;

    IF 'event' = ANY (p_kind) THEN
      PERFORM apply_event(p_run[k.i], p_payload[k.i], v_at) FROM unnest(v_ok) AS k(i) WHERE p_kind[k.i] = 'event';
    END IF;

    IF cardinality(v_ending) > 0 THEN
      IF v_n = 1 AND p_kind[1] = 'complete' AND p_step[1] = 'continue-as-new' THEN
        PERFORM continue_as_new(p_run[1], p_payload[1] -> 'continued_with', v_at);
      END IF;
      IF 'fail' = ANY (p_kind) THEN
        PERFORM compensate_runs(v_ending, v_at);
      END IF;
      DELETE FROM worker_leases l WHERE l.run_id = ANY (v_ending);
      DELETE FROM run_waits w WHERE w.run_id = ANY (v_ending);
      DELETE FROM run_queue q WHERE q.run_id = ANY (v_ending);
    END IF;
  END IF;

  RETURN QUERY
    SELECT o.i::integer,
           CASE o.outcome WHEN 'repeat' THEN 'ok' ELSE o.outcome END,
           CASE WHEN o.outcome = 'ok' THEN o.revision + 1 ELSE o.revision END,
           v_wait_us
    FROM unnest(v_outcome, v_revision) WITH ORDINALITY AS o(outcome, revision, i);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.commit_runs TO leasehold_worker;

-- mark sets the outcome of the listed items that are 'ok' so far: what was
-- refused for a stronger reason keeps that reason. Mostly there are none, and then
-- it costs no call: a function without settings is inlined.
CREATE OR REPLACE FUNCTION leasehold.mark_items(p_outcome text[], p_items integer[], p_new text) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_i integer;
BEGIN
  FOREACH v_i IN ARRAY p_items LOOP
    IF p_outcome[v_i] = 'ok' THEN
      p_outcome[v_i] := p_new;
    END IF;
  END LOOP;
  RETURN p_outcome;
END $$;

CREATE OR REPLACE FUNCTION leasehold.mark(p_outcome text[], p_items integer[], p_new text) RETURNS text[]
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS
$$ SELECT CASE WHEN p_items IS NULL THEN p_outcome ELSE leasehold.mark_items(p_outcome, p_items, p_new) END $$;
