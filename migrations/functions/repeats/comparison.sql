-- Comparison of a repeat's request with that of its intent's holder. All callers use these functions.

-- compare_requests returns 'same', 'different' or 'unknown'. Equal digests mean 'same'. Unequal digests may come from
-- equal requests whose encrypted values have different purpose labels (the key "for" in "$sealed"). The result is then
-- 'unknown', unless the unencrypted parts differ. p_other is null if that request was purged.
CREATE OR REPLACE FUNCTION leasehold.compare_requests(p_digest text, p_body jsonb, p_other_digest text, p_other jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_purposes CONSTANT jsonpath := 'strict $.** ? (exists(@."$sealed"))."$sealed"."for"';
  v_sealed   CONSTANT text := '\{"\$sealed": \{[^{}]*\}\}';
  v_mine     jsonb := jsonb_path_query_array(p_body, v_purposes, '{}', true);
  v_theirs   jsonb := coalesce(jsonb_path_query_array(p_other, v_purposes, '{}', true), '[]');
BEGIN
  RETURN CASE
    WHEN p_digest = p_other_digest THEN 'same'
    WHEN p_other_digest IS NULL OR jsonb_array_length(v_mine) <> jsonb_array_length(v_theirs) THEN 'unknown'
    WHEN v_mine = v_theirs OR regexp_replace(p_body::text, v_sealed, '', 'g') <> regexp_replace(p_other::text, v_sealed, '', 'g') THEN 'different'
    ELSE 'unknown' END;
END $$;

-- compare_with compares a request with that of the admitted operation p_holder. After a purge, only the digest is left.
CREATE OR REPLACE FUNCTION leasehold.compare_with(p_holder text, p_digest text, p_body jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
  SELECT coalesce((SELECT compare_requests(p_digest, p_body, o.request_digest, o.request_body) FROM find_operation(p_holder) o),
                  compare_requests(p_digest, p_body, (SELECT i.request_digest FROM operation_intents i WHERE i.operation_id = p_holder), NULL))
$$;

-- later_call returns a call that may have overwritten the effect of p_holder, or null. Such a call has the same
-- resource and another intent, and has succeeded after p_holder or is still open. Only the resource's last 1,000 calls
-- before p_before are searched.
CREATE OR REPLACE FUNCTION leasehold.later_call(p_holder text, p_before timestamptz) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_resource bytea := (SELECT r.resource FROM intent_resources r WHERE r.operation_id = p_holder);
  v_holder   operation_intents := (SELECT i FROM operation_intents i WHERE v_resource IS NOT NULL AND i.operation_id = p_holder);
  v_since    timestamptz := turn_succeeded_at(v_holder);
BEGIN
  RETURN (
    SELECT r.operation_id
    FROM (SELECT x.operation_id FROM intent_resources x WHERE x.resource = v_resource AND x.created_at < p_before ORDER BY x.created_at DESC LIMIT 1000) r
    WHERE (SELECT i.turn > 0 AND i.intent <> v_holder.intent AND coalesce(turn_succeeded_at(i) > v_since,
                    (SELECT o.status IN ('prepared','dispatching','unknown') FROM tool_operations o WHERE o.operation_id = i.operation_id))
           FROM operation_intents i WHERE i.operation_id = r.operation_id) LIMIT 1);
END $$;

-- waited_for_denial reports whether an operator denied a call with the same intent while the repeat p was waiting. It searches
-- the last 1,000 calls that once_within has let through for that intent.
CREATE OR REPLACE FUNCTION leasehold.waited_for_denial(p leasehold.operation_intents) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_turn record;
BEGIN
  FOR v_turn IN
    SELECT h.operation_id, (SELECT o.updated_at FROM find_operation(h.operation_id) o) AS ended_at FROM operation_intents h
    WHERE h.tenant_id = p.tenant_id AND h.tool_name = p.tool_name AND h.intent = p.intent AND h.turn IS NOT NULL ORDER BY h.turn DESC LIMIT 1000
  LOOP
    EXIT WHEN v_turn.ended_at < p.created_at;
    IF was_denied(v_turn.operation_id) THEN
      RETURN true;
    END IF;
  END LOOP;
  RETURN false;
END $$;
