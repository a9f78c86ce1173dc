-- What the registration of operations does to stop repeats.

-- guard_repeats applies intent_key and once_within to the operations that write_plans has just inserted at p_at.
CREATE OR REPLACE FUNCTION leasehold.guard_repeats(p_operations leasehold.new_operation[], p_plans jsonb[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_ids       text[];
  v_items     integer[];
  v_has_keys  boolean;
  v_has_once  boolean;
BEGIN
  SELECT array_agg(o.operation_id), array_agg(o.item), bool_or(o.capabilities ? 'intent_key'), bool_or(o.capabilities ? 'once_within_ms')
  INTO v_ids, v_items, v_has_keys, v_has_once FROM unnest(p_operations) o;
  IF v_has_keys THEN
    PERFORM hold_duplicate_intents(v_ids, p_at);
  END IF;
  IF v_has_once THEN
    PERFORM register_intents(v_ids, v_items, p_plans, p_at);
  END IF;
END $$;
