-- After a failover or restore that may have lost commits, a call may have been sent although the ledger has no record of
-- it. Every such operation gets the hold 'failover' (core/hold.sql). The hold lasts until the call is found
-- (audit.sql, lookup.sql), or an operator answers for it (question.sql) or releases it (release.sql).

-- reported_by_tool returns an object that maps each tool to the distinct values of the JSON key p_member in its rule_reports.
-- It adds the values in p_earlier, which is an earlier result of this function, or null.
CREATE OR REPLACE FUNCTION leasehold.reported_by_tool(p_member text, p_earlier jsonb) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT jsonb_object_agg(s.tool, s.list) FROM (
    SELECT c.tool, jsonb_agg(DISTINCT c.value) FROM (
      SELECT r.subject, r.rules -> p_member FROM rule_reports r WHERE r.rules ? p_member
      UNION ALL SELECT e.key, jsonb_array_elements(e.value) FROM jsonb_each(p_earlier) e) c(tool, value) GROUP BY 1) s(tool, list)
$$;

-- next_loss returns the row that lost_history gets if a failover with lost commits is acknowledged at p_at.
CREATE OR REPLACE FUNCTION leasehold.next_loss(p_incarnation bigint, p_at timestamptz) RETURNS leasehold.lost_history
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  -- Merge with the earlier loss if its recovery is unfinished: it is not released, or a live task is still in failover_tasks.
  v_earlier lost_history := (
    SELECT l FROM lost_history l WHERE NOT l.released OR EXISTS (SELECT FROM failover_tasks f WHERE task_is_live(f.task_id)));
  v_loss lost_history;
BEGIN
  v_loss.only_row := true;
  v_loss.incarnation := least(v_earlier.incarnation, p_incarnation);
  v_loss.since := least(v_earlier.since, (SELECT b.at FROM contract_beat b));
  v_loss.acknowledged_at := least(v_earlier.acknowledged_at, p_at);
  v_loss.last_acknowledged_at := p_at;
  v_loss.senders := reported_by_tool('sender', v_earlier.senders);
  v_loss.paths := reported_by_tool('paths', v_earlier.paths);
  v_loss.last_survivor := (SELECT l.last_survivor FROM lost_history l);
  -- The progress of an earlier recovery does not count for this loss.
  v_loss.released := false;
  v_loss.released_tools := '{}';
  v_loss.listed_tools := '{}';
  v_loss.cleared_tools := '{}';
  v_loss.defers_success := false;
  v_loss.audited_at := NULL;
  v_loss.confirmed_at := NULL;
  v_loss.last_heartbeat_at := NULL;
  RETURN v_loss;
END $$;

-- unfinished_operations lists the prepared operations, and the unknown ones that are due or need review.
CREATE OR REPLACE FUNCTION leasehold.unfinished_operations() RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  -- Each branch matches a partial index.
  SELECT ARRAY(
    SELECT o.operation_id FROM tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL
    UNION SELECT o.operation_id FROM tool_operations o WHERE o.status = 'prepared' AND o.hold IS NOT NULL
    UNION SELECT o.operation_id FROM tool_operations o WHERE o.status = 'unknown' AND o.next_attempt_at IS NOT NULL
    UNION SELECT o.operation_id FROM tool_operations o WHERE o.status = 'unknown' AND o.attention IS NOT NULL)
$$;

-- hold_lost_history records a possible loss, and returns how many operations now wait. The gate is closed.
CREATE OR REPLACE FUNCTION leasehold.hold_lost_history(p_incarnation bigint, p_at timestamptz) RETURNS bigint
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_loss lost_history := next_loss(p_incarnation, p_at);
  v_open text[] := unfinished_operations();
BEGIN
  PERFORM drop_lost_ticks(v_loss.acknowledged_at, p_at);
  UPDATE operation_holds h SET shown = false, finding = NULL, answer = NULL WHERE h.reason = 'failover';
  UPDATE operation_holds h SET due_at = p_at, failures = 0 WHERE h.reason = 'lookup';
  UPDATE failover_tasks f SET left_out = '{}' WHERE f.left_out <> '{}';
  DELETE FROM lost_history;
  INSERT INTO lost_history SELECT (v_loss).*;
  INSERT INTO failover_tasks AS f (task_id, incarnation, created_at)
  SELECT r.task_id, p_incarnation, p_at FROM agent_runs r WHERE r.status IN ('pending','running')
  UNION SELECT r.task_id, p_incarnation, p_at FROM tool_operations o JOIN agent_runs r USING (run_id) WHERE o.operation_id = ANY (v_open)
  ON CONFLICT (task_id) DO UPDATE SET incarnation = p_incarnation, created_at = p_at;
  PERFORM hold_possible_sends(v_open, p_at);
  PERFORM require_lookups(v_open);
  RETURN (SELECT count(*) FROM held_by_lost_history());
END $$;

-- failover_hold_start returns the time from which operation p must not be sent, because the lost history may have sent
-- it already. '-infinity' means at once, and null means that p needs no hold 'failover'. p_released is true if an
-- operator has used "failover release" to lift that hold for p's tool and family.
CREATE OR REPLACE FUNCTION leasehold.failover_hold_start(p leasehold.tool_operations, p_released boolean) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_loss lost_history := (SELECT l FROM lost_history l);
BEGIN
  RETURN CASE
    WHEN p.capabilities @> '{"read_only":true}' OR (p.settled_at IS NOT NULL AND v_loss.released) THEN NULL
    -- The next three cases concern effects that were found at a service. They hold p even if p_released is true.
    WHEN (own_lost_effect(p)).operation_id IS NOT NULL THEN key_protects_until(p, v_loss)
    WHEN turn_is_overtaken(p.operation_id) OR key_is_used(p) THEN '-infinity'
    WHEN has_lost_effects(p.run_id) THEN CASE WHEN lost_only_other_steps(p) THEN key_protects_until(p, v_loss) ELSE '-infinity' END
    WHEN p_released THEN NULL
    -- A once_within call is held even in a new task, because a task that was lost entirely may have made the same
    -- call.
    WHEN lost_in_failover(p.run_id) OR (p.capabilities ? 'once_within_ms' AND NOT v_loss.released
      AND NOT v_loss.cleared_tools && ARRAY[p.tool_name, tool_pattern(p.tool_name)]) THEN key_protects_until(p, v_loss)
  END;
END $$;

-- lost_only_other_steps reports whether the lost effects of p's family cannot be duplicates of p under another id. That is so
-- if has_fixed_request(p) is true, and each effect that is not yet linked to an operation belongs to another step of p's run.
-- An effect of a task retry, an undo or another version of p could be such a duplicate.
CREATE OR REPLACE FUNCTION leasehold.lost_only_other_steps(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN has_fixed_request(p)
     AND NOT EXISTS (SELECT FROM unaccounted_effects(p.run_id) e WHERE e.run_id <> p.run_id OR split_part(e.operation_id, '/', 3) = p.step_id);
END $$;

-- may_be_made_again reports whether the write p can use up its attempts while the service still knows its key. Its run may then
-- have made the call again in the lost history, under the next effect version and so with another key.
CREATE OR REPLACE FUNCTION leasehold.may_be_made_again(p leasehold.tool_operations) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$ SELECT p.capabilities @? '$.attempts ? (@ > 0)' $$;

-- key_protects_until returns the time until which p is safe to send, because the tool would deduplicate it against a
-- send in the lost history. Deduplication needs the same request under the same operation id. After the loss, a Go
-- workflow or a model may choose another request. The function returns '-infinity' unless the request is sure to be the
-- same.
CREATE OR REPLACE FUNCTION leasehold.key_protects_until(p leasehold.tool_operations, p_loss leasehold.lost_history) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_run          record;
  v_once_within  boolean := p.capabilities ? 'once_within_ms';
  v_same_request boolean;
BEGIN
  SELECT r.workflow, r.created_at INTO v_run FROM agent_runs r WHERE r.run_id = p.run_id;
  IF p.registered_incarnation < p_loss.incarnation THEN
    -- p was registered before the loss. If once_within had not admitted it yet, the lost history may have sent another call
    -- with the same intent instead.
    v_same_request := NOT v_once_within OR had_turn(p.operation_id);
  ELSE
    -- p was registered after the loss. Its request is sure to equal the one in the lost history only if its run uses
    -- the built-in workflow 'plan', and was created before the loss. Even such a plan may not have made the call at all, if a
    -- wait that has now got its signal had timed out in the lost history. It has then run its undos instead.
    v_same_request := v_run.workflow = 'plan' AND v_run.created_at < p_loss.acknowledged_at AND has_fixed_request(p) AND NOT v_once_within
                      AND NOT timing_is_uncertain(root_task(p.run_id));
  END IF;
  IF v_same_request IS NOT TRUE OR may_be_made_again(p) THEN
    RETURN '-infinity';
  END IF;
  -- The key's retention counts from the earliest time at which the lost history could have sent it.
  p.first_send_at := least(p.first_send_at, greatest(p_loss.since, v_run.created_at));
  RETURN coalesce(resend_until(p), '-infinity');
END $$;

-- has_fixed_request reports whether p's id must have stood for the same request in the lost history. That is so for
-- compensations, and for the steps of a plan that was created before the loss, unless an operator has amended the step.
CREATE OR REPLACE FUNCTION leasehold.has_fixed_request(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (SELECT FROM agent_tasks t, lost_history l
                 WHERE t.task_id = run_task(p.run_id) AND (t.compensates IS NOT NULL OR (t.workflow = 'plan' AND t.created_at < l.acknowledged_at)))
     AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.run_id = p.run_id AND o.step_id = p.step_id AND o.amended_version = p.effect_version);
END $$;

-- lost_in_failover reports whether a run's task may have lost history.
CREATE OR REPLACE FUNCTION leasehold.lost_in_failover(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM agent_runs r JOIN failover_tasks f USING (task_id) WHERE r.run_id = p_run);
END $$;

-- hold_possible_sends gives locked operations the hold that failover_hold_start asks for.
CREATE OR REPLACE FUNCTION leasehold.hold_possible_sends(p_ids text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_op    tool_operations;
  v_start timestamptz;
BEGIN
  FOR v_op IN SELECT * FROM tool_operations o WHERE o.operation_id = ANY (p_ids) LOOP
    CONTINUE WHEN v_op.status NOT IN ('prepared','unknown') OR 'failover' = ANY (holds_of(v_op.operation_id));
    v_start := failover_hold_start(v_op, is_released(v_op.run_id, v_op.tool_name));
    IF v_start > p_at THEN
      PERFORM add_hold(v_op.operation_id, 'failover', v_start);
    ELSIF v_start IS NOT NULL THEN
      PERFORM add_hold(v_op.operation_id, 'failover');
      IF awaits_resend(v_op) OR (v_op.settled_at IS NULL AND resend_authorized(v_op.operation_id, v_op.revision) IS NOT NULL) THEN
        UPDATE tool_operations o SET next_attempt_at = NULL, attention = 'a failover may have lost the record of a resend'
        WHERE o.operation_id = v_op.operation_id;
      END IF;
      PERFORM annotate_operation(v_op, 'hold', jsonb_build_object('failover', (SELECT l.incarnation FROM lost_history l)), p_at);
    END IF;
  END LOOP;
END $$;

-- awaits_resend reports whether the last known attempt of an unknown operation was not executed.
CREATE OR REPLACE FUNCTION leasehold.awaits_resend(p leasehold.tool_operations) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT p.status = 'unknown' AND p.settled_at IS NULL AND last_basis(p.operation_id) IN ('not_sent','not_executed') $$;

-- hold_new_operations adds the holds that new operations need after lost commits, or after an operator has amended their step.
-- It runs for every insert, so it must be cheap. Without a lost history or an amended step, it makes one statement.
CREATE OR REPLACE FUNCTION leasehold.hold_new_operations() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  v_may_repeat    boolean;  -- the lost history may have sent one of these operations
  v_last_survivor pg_catalog.uuid;
  v_amended       boolean;
BEGIN
  SELECT NOT l.released
           OR EXISTS (SELECT FROM leasehold.failover_tasks)
           OR (EXISTS (SELECT FROM leasehold.lost_effects) AND EXISTS (
             SELECT FROM added a WHERE EXISTS (SELECT FROM leasehold.lost_effects e WHERE e.lineage = leasehold.lineage_of(a.run_id) OFFSET 0))),
         l.last_survivor, EXISTS (SELECT FROM leasehold.amended_steps)
  INTO v_may_repeat, v_last_survivor, v_amended FROM (SELECT) one LEFT JOIN leasehold.lost_history l ON true;
  IF v_may_repeat THEN
    PERFORM leasehold.record_own_effect(a.operation_id) FROM added a;
    PERFORM leasehold.hold_possible_sends(ARRAY(SELECT a.operation_id FROM added a), clock_timestamp());
  END IF;
  IF v_last_survivor IS NOT NULL THEN
    PERFORM leasehold.require_lookups(ARRAY[a.operation_id]) FROM added a WHERE a.run_id <= v_last_survivor;
  END IF;
  IF v_amended THEN
    PERFORM leasehold.hold_outdated_request(a.operation_id) FROM added a WHERE EXISTS (
      SELECT FROM leasehold.amended_steps s WHERE s.run_id BETWEEN leasehold.lineage_of(a.run_id) AND leasehold.lineage_of(a.run_id, 'f') OFFSET 0);
  END IF;
  RETURN NULL;
END $$;
CREATE OR REPLACE TRIGGER tool_operations_failover AFTER INSERT ON leasehold.tool_operations REFERENCING NEW TABLE AS added
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.hold_new_operations();

-- held_by_lost_history lists the open operations whose hold 'failover' has started.
CREATE OR REPLACE FUNCTION leasehold.held_by_lost_history()
RETURNS TABLE (operation_id text, tool_name text, status text, created_at timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT o.operation_id, o.tool_name, o.status, o.created_at FROM operation_holds h
  CROSS JOIN LATERAL (SELECT * FROM tool_operations x WHERE x.operation_id = h.operation_id OFFSET 0) o
  WHERE h.reason = 'failover' AND h.starts_at <= now() AND o.status IN ('prepared','unknown')
  UNION SELECT o.operation_id, o.tool_name, o.status, o.created_at FROM tool_operations o WHERE o.status = 'prepared' AND o.hold = 'failover'
$$;
GRANT EXECUTE ON FUNCTION leasehold.held_by_lost_history TO leasehold_operator, leasehold_auditor;

-- presume_sent makes a locked, prepared operation unknown, by journaling a claim that the lost history may have made.
-- As with a real claim, once_within must have admitted the operation, and its resource_key must be free. If either
-- condition fails, the function changes nothing and returns false.
CREATE OR REPLACE FUNCTION leasehold.presume_sent(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  IF (p.capabilities ? 'once_within_ms' AND NOT had_turn(p.operation_id))
     OR (p.resource_key IS NOT NULL AND NOT try_resource(p.tool_name, p.resource_key)) THEN
    RETURN false;
  END IF;
  PERFORM write_presumed_claim(p, 'lost history', jsonb_build_object('failover', database_incarnation()), p_at);
  RETURN true;
END $$;

-- fail_presumed_send fails a locked operation whose only attempt is the one from presume_sent. p_by has the actor and reason.
CREATE OR REPLACE FUNCTION leasehold.fail_presumed_send(p_id text, p_result jsonb, p_by jsonb, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  PERFORM lift_holds(p_id, '{failover,lookup}', p_at);
  PERFORM refute_presumed_claim(p_id, p_by, p_at);
  PERFORM write_decision(p_id, 'failed_final', NULL, p_result, p_by ->> 'actor', p_by ->> 'reason', p_at);
END $$;

-- withdraw_possible_sends is called before the prepared operations of p_runs, or only those of p_steps, are cancelled.
-- The status 'cancelled' tells a workflow that a call had no effect, but the lost history may have sent a call with the
-- hold 'failover'. So this function makes those calls unknown instead, unless once_within has not admitted them. The
-- hold 'withdrawn' keeps them from ever being sent.
CREATE OR REPLACE FUNCTION leasehold.withdraw_possible_sends(p_runs uuid[], p_steps text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_op tool_operations;
BEGIN
  FOR v_op IN
    SELECT * FROM tool_operations o
    WHERE o.run_id = ANY (p_runs) AND (p_steps IS NULL OR o.step_id = ANY (p_steps))
      AND CASE WHEN o.status = 'prepared' THEN has_hold(o.operation_id, 'failover') END
    FOR NO KEY UPDATE
  LOOP
    IF v_op.hold = 'repeat' THEN
      v_op := decide_repeat_now(v_op);
    END IF;
    CONTINUE WHEN v_op.status <> 'prepared' OR (v_op.capabilities ? 'once_within_ms' AND NOT had_turn(v_op.operation_id));
    PERFORM add_hold(v_op.operation_id, 'failover'), add_hold(v_op.operation_id, 'withdrawn');
    IF NOT presume_sent(v_op, p_at) THEN
      -- Another call is using the resource. This call will never be sent, so clear its resource_key and try again.
      UPDATE tool_operations o SET resource_key = NULL WHERE o.operation_id = v_op.operation_id RETURNING * INTO v_op;
      PERFORM presume_sent(v_op, p_at);
    END IF;
    UPDATE tool_operations o SET next_attempt_at = NULL, attention = 'its run gave it up, but a failover may have lost the record of a send'
    WHERE o.operation_id = v_op.operation_id;
  END LOOP;
END $$;

-- replayed_status returns the status of an operation as a replay shows it to workflow code. It differs from the stored status
-- in one case. If a run ends during a recovery, its held call is not cancelled: it becomes unknown, and later fails if it was
-- not sent. That call is shown as cancelled, so that a task retry makes it again, as it would have without the loss.
CREATE OR REPLACE FUNCTION leasehold.replayed_status(p_id text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_op tool_operations := (SELECT o FROM tool_operations o WHERE o.operation_id = p_id);
BEGIN
  IF v_op.status = 'failed_final' AND has_hold(p_id, 'withdrawn') AND (
      SELECT r.status NOT IN ('pending','running') AND r.updated_at <= v_op.first_send_at FROM agent_runs r WHERE r.run_id = v_op.run_id) THEN
    RETURN 'cancelled';
  END IF;
  RETURN v_op.status;
END $$;
