-- What the registration of operations does to stop repeats.

-- guard_repeats applies intent_key and once_within to the operations that write_plans has just inserted at p_at.
CREATE OR REPLACE FUNCTION leasehold.guard_repeats(p_operations leasehold.new_operation[], p_plans jsonb[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_ids       text[];
  v_items     integer[];
  v_has_keys  boolean;
  v_once_runs uuid[];
BEGIN
  SELECT array_agg(o.operation_id), array_agg(o.item), bool_or(o.capabilities ? 'intent_key'),
         array_agg(o.run_id) FILTER (WHERE o.capabilities ? 'once_within_ms')
  INTO v_ids, v_items, v_has_keys, v_once_runs FROM unnest(p_operations) o;
  IF v_has_keys THEN
    PERFORM hold_duplicate_intents(v_ids, p_at);
  END IF;
  IF v_once_runs IS NOT NULL THEN
    PERFORM register_intents(v_ids, v_items, p_plans, p_at);
    -- Workers that do not know once_within must not take these runs.
    UPDATE agent_runs r SET journal_format = 3 WHERE r.run_id = ANY (v_once_runs) AND r.journal_format < 3;
  END IF;
END $$;
