-- Scheduling of the repeats that wait for a decision by decide_repeats. Thousands can wait for days, so decide_repeats does not
-- read them all. It reads the repeats that are due (awaits = ''), and a few of the others in rotation (a sweep). Each tenant gets
-- an equal share of the due repeats and of the sweep. The schedule affects delay and cost, but never whether a repeat is sent.
--
--   awaits   meaning                                 read again
--   ''       it is new, or its intent has changed    at once
--   holder   the last admitted operation is open     when an operation of the intent ends, and by a sweep
--   other    an undo, recovery or rollout goes on    by a sweep of its own

-- waiting_repeats returns an intent's repeats that are neither admitted nor stopped, oldest first. PostgreSQL inlines it.
CREATE OR REPLACE FUNCTION leasehold.waiting_repeats(p_tenant text, p_tool text, p_intent text) RETURNS SETOF leasehold.operation_intents
LANGUAGE sql STABLE AS $$
  SELECT * FROM leasehold.operation_intents w
  WHERE w.tenant_id = p_tenant AND w.tool_name = p_tool AND w.intent = p_intent AND w.turn IS NULL AND w.repeats IS NULL
  ORDER BY w.created_at, w.operation_id
$$;

-- note_intent_change is called by the trigger tool_operations_transition when an operation ends or is settled. p is the
-- operation's row before that change.
--
-- It adds a row to intent_changes, so that the repeats of p's intent are decided again. It skips the row in the usual
-- case: p was dispatching, no repeat waits, and lock_intent succeeds. That lock delays the decision on a new repeat
-- until this transaction commits. If p was not dispatching, the function takes no lock, because one cancellation may
-- end thousands of operations.
CREATE OR REPLACE FUNCTION leasehold.note_intent_change(p leasehold.tool_operations) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off SET enable_sort = off AS $$
DECLARE
  v        operation_intents := (SELECT i FROM operation_intents i WHERE i.operation_id = p.operation_id);
  v_locked boolean := p.status = 'dispatching' AND lock_intent(v.tenant_id, v.tool_name, v.intent);
BEGIN
  -- Skip p if it was itself stopped as a repeat. It never held the intent, so its end frees no other repeat.
  IF v.intent IS NOT NULL AND v.repeats IS NULL AND (NOT v_locked OR EXISTS (SELECT FROM waiting_repeats(v.tenant_id, v.tool_name, v.intent))) THEN
    INSERT INTO intent_changes VALUES (v.tenant_id, v.tool_name, v.intent);
  END IF;
END $$;

-- wake_repeats marks as due the waiting repeats of up to 100 intents in intent_changes. If another transaction has
-- locked an intent, the intent stays in intent_changes for a later call. That transaction may have read the intent's
-- holder before the holder ended.
CREATE OR REPLACE FUNCTION leasehold.wake_repeats() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v       intent_changes;
  v_woken integer := 0;
BEGIN
  FOR v IN
    SELECT c.* FROM intent_changes c WHERE in_batch(c.tenant_id)
    -- Within a tenant, start with the intent whose repeat has waited longest. Calls on one resource are sent in the order in
    -- which they are admitted, so a newer repeat must not be decided first.
    ORDER BY row_number() OVER (PARTITION BY c.tenant_id
      ORDER BY (SELECT (w.created_at, w.operation_id) FROM waiting_repeats(c.tenant_id, c.tool_name, c.intent) w LIMIT 1)), c.change_id
    LIMIT batch_size(5000)
  LOOP
    PERFORM FROM intent_changes c WHERE c.change_id = v.change_id FOR UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND;
    PERFORM enter_gate(false);
    IF EXISTS (SELECT FROM waiting_repeats(v.tenant_id, v.tool_name, v.intent)) THEN
      CONTINUE WHEN NOT lock_intent(v.tenant_id, v.tool_name, v.intent);
      UPDATE operation_intents i SET awaits = ''
      WHERE i.operation_id = ANY (ARRAY(SELECT w.operation_id FROM waiting_repeats(v.tenant_id, v.tool_name, v.intent) w WHERE w.awaits <> ''));
      v_woken := v_woken + 1;
    END IF;
    DELETE FROM intent_changes c WHERE c.change_id = v.change_id;
    EXIT WHEN v_woken = batch_size(100);
  END LOOP;
END $$;

-- move_repeat_sweep records the last repeat that a sweep has read. A null p_last restarts the sweep.
-- p_name names the sweep: a value of operation_intents.awaits, such as 'holder', for the sweep across tenants, or that value
-- and a tenant, such as 'holder/acme', for the sweep within the tenant.
CREATE OR REPLACE FUNCTION leasehold.move_repeat_sweep(p_name text, p_last leasehold.operation_intents) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF NOT pg_try_advisory_xact_lock(hashtextextended('repeat sweeps', 2)) THEN
    RETURN;
  ELSIF p_last.operation_id IS NULL THEN
    DELETE FROM repeat_sweeps s WHERE s.awaits = p_name;
  ELSE
    INSERT INTO repeat_sweeps VALUES (p_name, p_last.created_at, p_last.operation_id)
    ON CONFLICT (awaits) DO UPDATE SET created_at = excluded.created_at, operation_id = excluded.operation_id;
  END IF;
END $$;

-- repeat_shares divides a batch of p_size rows among the tenants that have waiting repeats with awaits = p_awaits. If there are
-- more tenants than rows, successive calls serve them round robin.
CREATE OR REPLACE FUNCTION leasehold.repeat_shares(p_awaits text, p_size integer) RETURNS TABLE (tenant text, share integer)
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_after   text := (SELECT split_part(s.operation_id, '/', 1) FROM repeat_sweeps s WHERE s.awaits = p_awaits);
  v_tenants text[] := '{}';
  v_next    operation_intents;
BEGIN
  WHILE cardinality(v_tenants) < p_size LOOP
    -- With = in place of BETWEEN, the planner could choose the index that begins with the tenant.
    SELECT * INTO v_next FROM operation_intents w
    WHERE w.turn IS NULL AND w.repeats IS NULL AND w.awaits BETWEEN p_awaits AND p_awaits
      AND w.tenant_id >= coalesce(v_after || chr(1), '') AND in_batch(w.tenant_id)
    ORDER BY w.awaits, w.tenant_id LIMIT 1;
    EXIT WHEN v_next.tenant_id = ANY (v_tenants) OR (v_next.tenant_id, v_after) IS NULL;
    v_after := v_next.tenant_id;
    v_tenants := array_remove(v_tenants || v_after, NULL);
  END LOOP;
  IF cardinality(v_tenants) = p_size THEN
    PERFORM move_repeat_sweep(p_awaits, v_next);
  ELSE
    -- v_tenants has every tenant with such repeats, so reset the sweep positions of all other tenants.
    PERFORM move_repeat_sweep(s.awaits, NULL) FROM repeat_sweeps s
    WHERE s.awaits >= p_awaits AND s.awaits < p_awaits || '0' AND split_part(s.awaits, '/', 2) <> ALL (v_tenants);
  END IF;
  RETURN QUERY SELECT t.name, p_size / greatest(cardinality(v_tenants), 1) FROM unnest(v_tenants) AS t(name);
END $$;

-- tenant_repeats returns a tenant's oldest repeats that await p_awaits, after p_from if that is not null.
CREATE OR REPLACE FUNCTION leasehold.tenant_repeats(p_awaits text, p_tenant text, p_from leasehold.repeat_sweeps, p_limit integer)
RETURNS leasehold.operation_intents[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    SELECT w FROM operation_intents w
    WHERE w.turn IS NULL AND w.repeats IS NULL AND w.awaits = p_awaits AND w.tenant_id = p_tenant
      AND (w.created_at, w.operation_id) > (coalesce(p_from.created_at, '-infinity'), coalesce(p_from.operation_id, ''))
    ORDER BY w.created_at, w.operation_id LIMIT p_limit);
END $$;

-- sweep_tenant_repeats returns a tenant's next p_size repeats with awaits = p_awaits. If more follow, it stores where
-- the next call continues. Otherwise the next call starts again from the oldest.
CREATE OR REPLACE FUNCTION leasehold.sweep_tenant_repeats(p_awaits text, p_tenant text, p_size integer) RETURNS leasehold.operation_intents[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_name text := p_awaits || '/' || p_tenant;
  v_from repeat_sweeps := (SELECT s FROM repeat_sweeps s WHERE s.awaits = v_name);
  v_rows operation_intents[] := tenant_repeats(p_awaits, p_tenant, v_from, p_size + 1);
BEGIN
  IF cardinality(v_rows) > p_size THEN
    PERFORM move_repeat_sweep(v_name, v_rows[p_size]);
  ELSIF v_from.awaits IS NOT NULL THEN
    PERFORM move_repeat_sweep(v_name, NULL);
  END IF;
  RETURN v_rows[1:p_size];
END $$;

-- due_repeats returns the repeats to decide, oldest first. With each due repeat it also returns the oldest
-- waiting repeat of the same intent, so that a newer repeat is not admitted first.
CREATE OR REPLACE FUNCTION leasehold.due_repeats() RETURNS leasehold.operation_intents[]
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET enable_sort = off AS $$
DECLARE
  v_rows  operation_intents[];
  v_turn  record;
  v_taken integer;
BEGIN
  PERFORM wake_repeats();
  IF (SELECT w.tenant_id FROM operation_intents w WHERE w.turn IS NULL AND w.repeats IS NULL ORDER BY w.tenant_id LIMIT 1) IS NULL
     AND NOT EXISTS (SELECT FROM repeat_sweeps) THEN
    RETURN '{}';
  END IF;
  v_rows := ARRAY(SELECT unnest(tenant_repeats('', s.tenant, NULL, s.share)) FROM repeat_shares('', batch_size(50)) s);
  FOR v_turn IN SELECT * FROM unnest('{holder,other}'::text[]) AS a(awaits), repeat_shares(a.awaits, batch_size(20)) LOOP
    v_taken := (SELECT count(*) FROM unnest(v_rows) w WHERE w.tenant_id = v_turn.tenant AND w.awaits = '');
    -- Skip the tenant's sweep unless all its due repeats fit in this batch. Otherwise a repeat from the sweep could be
    -- admitted before a due repeat that was left out.
    CONTINUE WHEN cardinality(tenant_repeats('', v_turn.tenant, NULL, v_taken + 1)) > v_taken;
    v_rows := v_rows || sweep_tenant_repeats(v_turn.awaits, v_turn.tenant, v_turn.share);
  END LOOP;
  RETURN ARRAY(
    WITH due AS (SELECT * FROM unnest(v_rows) w WHERE w.awaits = '' OR repeat_awaits(w) IS DISTINCT FROM w.awaits)
    SELECT ROW(x.*)::operation_intents FROM (
      SELECT * FROM due
      UNION SELECT o.* FROM due d, LATERAL (SELECT * FROM waiting_repeats(d.tenant_id, d.tool_name, d.intent) LIMIT 1) o) x
    ORDER BY x.created_at, x.operation_id);
END $$;

CREATE OR REPLACE TRIGGER intent_changes_untruncated BEFORE TRUNCATE ON leasehold.intent_changes
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER repeat_sweeps_untruncated BEFORE TRUNCATE ON leasehold.repeat_sweeps
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
