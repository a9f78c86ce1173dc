-- The questions that "failover recover" asks an operator about a lost history. They are derived from the ledger, and not
-- stored. A question has a subject: a call, a task, a tool, or the lost inputs (confirm.sql). It also has a finding, which is a
-- label for what is known about the subject, such as 'not found'. internal/control/recovery_text.go explains the findings.
--
-- An operator can give these answers about a call:
--   happened  mark the call succeeded
--   refused   mark the call failed, so that its workflow handles the rejection as it did in the lost history
--   send      send the call with its idempotency key, and keep its family in recovery
--   stopped   the call was not made in the lost history, so release its family (family.sql). Operators see it as not-made-send.

-- key_covers_call reports whether the lost history, if it made the call p, must have used the same idempotency key as p has
-- now.
CREATE OR REPLACE FUNCTION leasehold.key_covers_call(p leasehold.tool_operations, l leasehold.lost_history) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_derived CONSTANT text := ':[0-9a-f]{10}:[0-9]+$';  -- see id_names_request
BEGIN
  -- Until a once_within tool's lost intents are restored, a lost task may have made the same call with another idempotency key.
  RETURN (NOT p.capabilities ? 'once_within_ms' OR l.released OR p.tool_name = ANY (l.cleared_tools)) AND (has_certain_id(p) OR (
    p.effect_version = 1 AND p.step_id !~ v_derived AND NOT undoes_uncertain_id(p)
    AND NOT EXISTS (SELECT FROM parent_edges(run_task(p.run_id)) e WHERE e.child ~ v_derived)
    -- If a task has received several signals since the loss, their order may differ from that in the lost history. The
    -- lost history may then have used p's operation id for a call that another signal caused.
    AND NOT EXISTS (
      SELECT FROM unnest(family_tasks(root_task(p.run_id))) AS t(id)
      WHERE (SELECT count(*) FROM run_events e WHERE e.task_id = t.id AND e.child_run_id IS NULL AND e.created_at >= l.since) > 1)
    -- A model may have replied otherwise. And a signal within the family may have overtaken one that has yet to be sent again.
    AND NOT EXISTS (
      SELECT FROM family_runs(root_task(p.run_id)) f, LATERAL (SELECT x.payload, x.created_at FROM run_journal x WHERE x.run_id = f.run_id OFFSET 0) j
      WHERE j.created_at >= l.since AND (j.payload ->> 'role' = 'reply' OR j.payload ? 'send'))));
END $$;

-- lost_key_expiry returns until when p's tool would remember a key that it got at the start of the lost period.
CREATE OR REPLACE FUNCTION leasehold.lost_key_expiry(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  p.first_send_at := least(p.first_send_at, (SELECT l.since FROM lost_history l));
  RETURN CASE WHEN may_be_made_again(p) THEN '-infinity' ELSE resend_until(p) END;
END $$;

-- call_question returns the question for an operator about the call p, or no row. answers lists the allowed answers. It
-- is empty if the finding is 'pending': a lookup has yet to end, or a request from the lost history may still be
-- running. has_result is true if the call's result is stored or a lookup can fetch it. The operator can then answer
-- 'happened' without supplying a result.
CREATE OR REPLACE FUNCTION leasehold.call_question(p leasehold.tool_operations)
RETURNS TABLE (finding text, answers text[], remote_id text, has_result boolean)
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  l       lost_history := (SELECT x FROM lost_history x);
  h       operation_holds := (SELECT x FROM operation_holds x WHERE x.operation_id = p.operation_id AND x.reason = 'failover');
  v_found lost_effects := found_effect(p);
  v_held  boolean := (h.starts_at <= now() OR p.hold = 'failover') IS TRUE;
  -- A call is not held while its idempotency key makes a resend safe. v_keyed is true if the operator is asked about
  -- such a call anyway. The service may have refused the call in the lost history without storing the key, and would
  -- then execute it now. So the operator can answer 'refused', until the gate opens or the lost inputs are confirmed.
  v_keyed boolean := NOT v_held AND h.starts_at < 'infinity' AND h.answer IS NULL AND NOT inputs_are_confirmed() AND gate_state() <> 'open';
  v_lag   text;
BEGIN
  IF (CASE
    WHEN (p.status IN ('prepared','unknown') AND (v_held OR v_keyed)) IS NOT TRUE THEN 'it is not held'
    WHEN p.settled_at IS NOT NULL OR h.answer ->> 'answer' = 'stopped' THEN 'an operator has dealt with it'
    WHEN p.hold = 'repeat' THEN 'the holder of its intent may still stop it'
    WHEN NOT inputs_are_confirmed() AND awaits_first_approval(p) THEN 'the operator may still repeat its lost approval'
  END) IS NOT NULL THEN
    RETURN;
  END IF;
  v_lag := (call_lag(p, '')).reason;
  -- Findings with evidence about this call take precedence. Those from 'other effect' down are only hints for the operator.
  finding := CASE
    WHEN h.finding IS NULL AND has_hold(p.operation_id, 'lookup') THEN 'pending'
    WHEN v_lag = 'undone' THEN 'undone'
    WHEN v_found.operation_id IS NOT NULL THEN CASE WHEN is_same_call(p, v_found) THEN 'found' ELSE 'id found' END
    WHEN lost_sends_end(p, NULL) > now() THEN 'pending'  -- a lost request may still take effect
    WHEN v_keyed THEN 'has a key'
    WHEN v_lag = 'timed_out' THEN 'may have succeeded'
    WHEN h.finding <> 'no result' THEN h.finding  -- what a lookup has stored
    WHEN seen_accepted(p.operation_id) THEN 'accepted'
    WHEN has_lost_effects(p.run_id) OR key_is_used(p) OR turn_is_overtaken(p.operation_id) THEN 'other effect'
    WHEN p.capabilities ? 'once_within_ms' AND NOT lost_in_failover(p.run_id) THEN 'may be a repeat'
    WHEN has_lookup(p) OR p.tool_name = ANY (l.listed_tools) THEN CASE WHEN has_certain_id(p) THEN 'not found' ELSE 'id not found' END
    ELSE 'no lookup' END;
  answers := CASE
    WHEN finding = 'pending' THEN '{}'
    WHEN is_same_call(p, v_found) OR seen_succeeded(p.operation_id) THEN '{happened}'
    WHEN finding = 'may be a repeat' THEN '{happened,stopped}'
    WHEN finding IN ('has a key','undone','rejected') OR (p.status = 'prepared' AND key_is_used(p)) THEN '{happened,refused}'
    -- 'send' is offered only once. If a call is held again after that answer, the dispatcher's settings differ from those
    -- before the loss (sender.sql), so the key may not prevent a duplicate.
    WHEN finding IN ('no lookup','not found','id not found','lookup failed') AND p.status = 'prepared' AND h.answer IS NULL
     AND lost_key_expiry(p) > now() AND NOT has_lost_effects(p.run_id) AND key_covers_call(p, l)
     AND NOT timing_is_uncertain(root_task(p.run_id)) THEN '{happened,refused,send,stopped}'
    ELSE '{happened,refused,stopped}' END;
  remote_id := coalesce(nullif(v_found.remote_id, ''), CASE finding WHEN 'accepted' THEN p.remote_id END);
  has_result := v_found.result IS NOT NULL OR (v_found.operation_id IS NOT NULL AND has_lookup(p) AND h.answer ->> 'answer' IS DISTINCT FROM 'happened');
  RETURN NEXT;
END $$;

-- has_stopped_writing reports whether p_tasks have had no open call in the last minute, other than read-only ones. It
-- is false until a minute after the operator has confirmed the lost inputs. Without this test, a task that only polls
-- would stay in recovery forever, and the operator would never be asked about it.
CREATE OR REPLACE FUNCTION leasehold.has_stopped_writing(p_tasks text[]) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_since timestamptz := now() - interval '1 minute';
BEGIN
  RETURN inputs_are_confirmed() AND (SELECT coalesce(l.confirmed_at, l.acknowledged_at) < v_since FROM lost_history l) AND NOT EXISTS (
    SELECT FROM agent_runs r, LATERAL (SELECT * FROM tool_operations x WHERE x.run_id = r.run_id OFFSET 0) o
    WHERE r.task_id = ANY (p_tasks) AND NOT o.capabilities @> '{"read_only":true}' AND o.settled_at IS NULL
      AND (o.status NOT IN ('succeeded','failed_final','cancelled') OR o.updated_at >= v_since));
END $$;

-- task_question returns the question about a family that has no held call to ask about.
CREATE OR REPLACE FUNCTION leasehold.task_question(p_root text) RETURNS TABLE (finding text, answers text[])
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_tasks  text[] := family_tasks(p_root);
  v_states text[] := family_states(v_tasks);
BEGIN
  IF v_states && '{asked,unapproved}' THEN
    RETURN;
  END IF;
  finding := CASE
    WHEN v_states && '{moving,behind}' AND has_stopped_writing(v_tasks) THEN 'still running'
    WHEN v_states && '{moving,stopped}' THEN 'pending'
    WHEN 'behind' = ANY (v_states) AND inputs_are_confirmed() THEN 'behind'
    ELSE coalesce(family_finding(p_root), CASE WHEN v_states = '{}' THEN 'pending' ELSE 'waiting' END) END;
  answers := CASE WHEN finding IN ('pending','behind') OR NOT inputs_are_confirmed() THEN '{}'
                  WHEN finding IN ('waiting','still running') THEN '{stopped}' ELSE '{checked}' END;
  RETURN NEXT;
END $$;

-- question_version returns a digest of what a question shows the operator. answer_question refuses an answer with another
-- digest. The digest includes the time of the last acknowledged loss, so a further loss invalidates all questions shown before
-- it.
CREATE OR REPLACE FUNCTION leasehold.question_version(p_finding text, p leasehold.tool_operations DEFAULT NULL) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN left(encode(sha256(convert_to(concat_ws(' ', p_finding, p.status, p.attempts, p.operation_id,
    (SELECT extract(epoch FROM l.last_acknowledged_at) FROM lost_history l)), 'UTF8')), 'hex'), 16);
END $$;

-- recovery_questions lists the open questions for an operator. It returns at most p_limit questions about calls, oldest
-- call first, and at most p_limit about tasks. timing_uncertain is true if the subject's family may have taken another path in the
-- lost history (inputs.sql), and the operator has a choice that this bears on.
CREATE OR REPLACE FUNCTION leasehold.recovery_questions(p_limit integer) RETURNS TABLE (
  kind text, subject text, version text, task_id text, workflow text, tool_name text, finding text, answers text[], remote_id text, has_result boolean,
  timing_uncertain boolean
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
#variable_conflict use_column
BEGIN
  IF NOT EXISTS (SELECT FROM lost_history l WHERE l.audited_at IS NOT NULL OR l.released) OR gate_state() = 'closed' THEN
    RETURN;
  END IF;
  RETURN QUERY
    SELECT 'tool', t.name, question_version(t.name), '', '', t.name, 'forgotten intents', '{checked}'::text[], '', false, false
    FROM uncleared_tools() AS t(name) WHERE inputs_are_confirmed() AND NOT EXISTS (SELECT FROM failover_tasks) ORDER BY 2;
  RETURN QUERY
    WITH asked AS MATERIALIZED (
      SELECT h.created_at, o.operation_id, question_version(q.finding, o) AS version, t.task_id, t.workflow, o.tool_name, q.*,
             'refused' = ANY (q.answers) AND lost_in_failover(o.run_id) AS timing_matters
      FROM (SELECT x.created_at, x.operation_id FROM held_by_lost_history() x
            UNION SELECT k.created_at, k.operation_id FROM operation_holds x, find_operation(x.operation_id) k
                  WHERE x.reason = 'failover' AND x.starts_at > now() AND NOT inputs_are_confirmed() ORDER BY 1, 2) h,
           find_operation(h.operation_id) o, call_question(o) q,
           LATERAL (SELECT * FROM agent_tasks x WHERE x.task_id = root_task(o.run_id) OFFSET 0) t
      LIMIT p_limit
    ), uncertain AS MATERIALIZED (
      -- This check reads the whole family, so make it once for each family, and not for each call.
      SELECT f.task_id FROM (SELECT DISTINCT a.task_id FROM asked a WHERE a.timing_matters OFFSET 0) f WHERE timing_is_uncertain(f.task_id)
    )
    SELECT 'call', a.operation_id, a.version, a.task_id, CASE WHEN a.finding = 'may be a repeat' THEN '' ELSE a.workflow END,
           a.tool_name, a.finding, a.answers, coalesce(a.remote_id, ''), a.has_result,
           (a.timing_matters AND a.task_id IN (SELECT u.task_id FROM uncertain u)) IS TRUE
    FROM asked a ORDER BY a.created_at, a.operation_id;
  -- Until the operator has confirmed the lost inputs, ask only about families with an unrecorded effect. That effect may be an
  -- undo that followed a lost cancellation, and the operator must then cancel the task again.
  RETURN QUERY
    SELECT 'task', t.task_id, question_version(q.finding), t.task_id, t.workflow, '', q.finding, q.answers, '', false,
           CASE WHEN 'stopped' = ANY (q.answers) THEN timing_is_uncertain(t.task_id) ELSE false END
    FROM (SELECT family_root(f.task_id) FROM failover_tasks f WHERE inputs_are_confirmed()
          UNION SELECT e.root_task FROM lost_effects e JOIN failover_tasks f ON f.task_id = e.root_task WHERE e.recorded_as IS NULL ORDER BY 1) r(root),
         LATERAL (SELECT * FROM agent_tasks x WHERE x.task_id = r.root OFFSET 0) t, task_question(r.root) q
    WHERE inputs_are_confirmed() OR q.finding = 'unrecorded effect' LIMIT p_limit;
  RETURN QUERY SELECT 'inputs', '', question_version(''), '', '', '', 'lost inputs', '{repeated}'::text[], '', false, false
    WHERE NOT inputs_are_confirmed();
END $$;
GRANT EXECUTE ON FUNCTION leasehold.recovery_questions TO leasehold_operator, leasehold_auditor;

-- found_results returns the results that lists and lookups have stored under the ids of held calls, except those over 32 kB.
CREATE OR REPLACE FUNCTION leasehold.found_results(p_ids text[]) RETURNS TABLE (operation_id text, result jsonb)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT i.id, f.result FROM unnest(p_ids) i(id), find_operation(i.id) o, found_effect(o) e, coalesce(e.result, e.unproven_result) f(result)
  WHERE octet_length(f.result::text) < 32768
$$;
GRANT EXECUTE ON FUNCTION leasehold.found_results TO leasehold_operator, leasehold_auditor;

-- answer_question applies an operator's answer to the question about p_subject. If the subject is a call, p_result is
-- the result to give its workflow, or null. p_misfit says that its request does not fit its Go tool's input type.
-- The function returns one of:
--   ok           the answer was applied
--   conflict     the question has changed, or does not allow this answer
--   proposed     a second operator must confirm the answer
--   same_person  the operator who proposed the answer cannot confirm it
--   behind       another operation has the call's intent or its resource
--   not_allowed  decide_operation has refused the answer
CREATE OR REPLACE FUNCTION leasehold.answer_question(
  p_kind text, p_subject text, p_version text, p_answer text, p_result jsonb, p_actor text, p_reason text, p_misfit boolean DEFAULT false
) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '10s' AS $$
DECLARE
  v_outcome text := 'ok';
BEGIN
  PERFORM require_reason(p_reason);
  PERFORM FROM lost_history l WHERE l.audited_at IS NOT NULL OR l.released FOR UPDATE;
  IF NOT FOUND THEN
    RETURN 'conflict';
  END IF;
  PERFORM enter_gate(false);
  IF p_kind = 'call' THEN
    v_outcome := answer_call(lock_bound_operation(p_subject), p_version, p_answer, p_result, p_actor, p_reason, p_misfit);
  ELSIF p_kind = 'task' AND EXISTS (SELECT FROM task_question(p_subject) q WHERE question_version(q.finding) = p_version AND p_answer = ANY (q.answers)) THEN
    PERFORM release_family(family_tasks(p_subject));
    PERFORM wake_deferred_successes(ARRAY[p_subject]);
  ELSIF (p_kind, p_version, p_answer) = ('tool', question_version(p_subject), 'checked') THEN
    UPDATE lost_history l SET cleared_tools = l.cleared_tools || p_subject;
  ELSIF (p_kind, p_version, p_answer) = ('inputs', question_version(''), 'repeated') AND NOT inputs_are_confirmed() THEN
    PERFORM confirm_inputs(p_actor, p_reason);
  ELSE
    v_outcome := 'conflict';
  END IF;
  IF v_outcome = 'ok' THEN
    PERFORM write_audit(p_actor, 'recovery', CASE p_kind WHEN 'task' THEN p_subject END, NULL, CASE p_kind WHEN 'call' THEN p_subject END, p_reason,
                        jsonb_strip_nulls(jsonb_build_object('decision', p_answer, 'tool', CASE p_kind WHEN 'tool' THEN p_subject END)));
    PERFORM finish_recovery();
  END IF;
  RETURN v_outcome;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.answer_question TO leasehold_operator;

-- answer_call is answer_question for the locked operation p.
CREATE OR REPLACE FUNCTION leasehold.answer_call(
  p leasehold.tool_operations, p_version text, p_answer text, p_result jsonb, p_actor text, p_reason text, p_misfit boolean
) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_at      timestamptz := clock_timestamp();
  v_by      jsonb := jsonb_build_object('answer', p_answer, 'actor', p_actor, 'reason', p_reason);
  v_outcome text;
  q         record;
BEGIN
  SELECT * INTO q FROM call_question(p) x WHERE question_version(x.finding, p) = p_version AND p_answer = ANY (x.answers);
  IF NOT FOUND THEN
    RETURN 'conflict';
  END IF;
  -- A request that does not fit its tool was refused for a bug, and not by the service's decision. With this result, as with that of
  -- a function tool (pkg/internal/rejection), a run that returns the error is blocked, and starts no undo.
  IF p_answer = 'refused'
     AND (p_misfit OR EXISTS (SELECT FROM operation_holds h WHERE h.operation_id = p.operation_id AND h.misfits IS NOT NULL)) THEN
    p_result := '{"error": "the request does not fit the tool", "$misfit": "request"}';
  END IF;
  IF p_answer = 'happened' THEN
    p_result := coalesce(p_result, (found_effect(p)).result);
    IF p_result IS NOT NULL OR NOT q.has_result THEN
      RETURN (decide_operation(p.operation_id, p.revision, 'succeeded', q.remote_id, p_result, p_actor, p_reason)).outcome;
    END IF;
  ELSIF p_answer = 'refused' AND p.status = 'unknown' AND NOT has_hold(p.operation_id, 'withdrawn') THEN
    RETURN (decide_operation(p.operation_id, p.revision, 'failed_final', NULL, p_result, p_actor, p_reason)).outcome;
  END IF;

  v_outcome := second_person(p, 'resolve', jsonb_build_object('answer', p_answer, 'result', p_result), p_actor, p_reason, v_at);
  IF v_outcome <> 'takes_effect' THEN
    RETURN v_outcome;
  END IF;
  IF p_answer = 'refused' OR (p_answer <> 'happened' AND has_hold(p.operation_id, 'withdrawn')) THEN
    IF p.status = 'prepared' AND NOT presume_sent(p, v_at) THEN
      RETURN 'behind';
    END IF;
    PERFORM fail_presumed_send(p.operation_id, p_result, v_by, v_at);
    RETURN 'ok';
  END IF;

  PERFORM add_hold(p.operation_id, 'failover');
  PERFORM end_lookup(p.operation_id);
  UPDATE operation_holds h SET answer = v_by, finding = NULL, starts_at = CASE p_answer WHEN 'send' THEN lost_key_expiry(p) ELSE h.starts_at END
  WHERE h.operation_id = p.operation_id AND h.reason = 'failover';
  IF p_answer = 'happened' THEN
    PERFORM add_hold(p.operation_id, 'lookup');  -- record_find fetches the result
  ELSIF p_answer = 'send' THEN
    PERFORM show_hold(p.operation_id, v_at);
  ELSIF NOT lost_in_failover(p.run_id) OR (p.status = 'unknown' AND NOT awaits_resend(p))
     OR (NOT inputs_are_confirmed() AND gate_state() = 'open') THEN
    -- Release this call now, without waiting for the rest of its family, in three cases:
    --   - the family has already left the recovery;
    --   - the call has an attempt from before the loss whose outcome is unknown;
    --   - the gate is open, but the operator has not yet confirmed the lost inputs.
    PERFORM release_operation(p, v_by, v_at);
    PERFORM query_doubts(ARRAY[p.operation_id], '', 1, p_actor, p_reason) WHERE p.status = 'unknown';
  ELSIF inputs_are_confirmed() THEN
    PERFORM advance_family(root_task(p.run_id));
  END IF;
  RETURN 'ok';
END $$;
