-- The intent that a request names. A model that plans the same charge again under a new step id
-- gets another operation id, so neither a key nor a query at the tool would find the repeat.
-- repeat.sql has the guard of tools with once_within.

-- value_at_pointer returns the value at a JSON Pointer as text, or null if there is none. A long value is
-- replaced by its hash, so that it can be indexed. An encrypted value counts by its keyed digest,
-- which equals that of other operations only if it was encrypted for the purpose 'once#'.
-- A list such as '/a, /b' gives the hash of all its values, or null if one is missing or empty.
-- It is PL/pgSQL because an SQL function would be planned again for every call.
CREATE OR REPLACE FUNCTION leasehold.value_at_pointer(p_pointer text, p_body jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_path  text[] := string_to_array(substr(p_pointer, 2), '/');
  v_found text;
BEGIN
  IF strpos(p_pointer, ', /') > 0 THEN
    RETURN (SELECT 'sha256:' || encode(sha256(convert_to(jsonb_agg(v.value ORDER BY f.n)::text, 'UTF8')), 'hex')
            FROM string_to_table(substr(p_pointer, 2), ', /') WITH ORDINALITY AS f(pointer, n),
                 value_at_pointer('/' || f.pointer, p_body) AS v(value)
            HAVING bool_and(coalesce(v.value, '') <> ''));
  END IF;
  FOR i IN 1 .. cardinality(v_path) LOOP
    v_path[i] := replace(replace(v_path[i], '~1', '/'), '~0', '~');  -- "~01" is "~1", never "/"
  END LOOP;
  v_found := p_body #>> v_path;
  IF strpos(v_found, '{"$sealed": ') > 0 THEN
    IF v_found ~ '\{"v": 1, "box": "[^"]*", "for": "(?!once#")' THEN
      RETURN NULL;
    END IF;
    v_found := regexp_replace(v_found, '\{"v": 1, "box": "[^"]*"', '{', 'g');
  END IF;
  RETURN CASE WHEN octet_length(v_found) > 200 THEN 'sha256:' || encode(sha256(convert_to(v_found, 'UTF8')), 'hex') ELSE v_found END;
END $$;

-- lacks_intent reports whether a request fails to name the intent that its tool asks for. With
-- once_within an empty string counts as missing: requests that forgot the field would stop each
-- other. It has no settings, so that it is inlined.
CREATE OR REPLACE FUNCTION leasehold.lacks_intent(p_capabilities jsonb, p_body jsonb) RETURNS boolean
LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN NOT p_capabilities ? 'once_within_ms'
                THEN p_capabilities ? 'intent_key' AND leasehold.value_at_pointer(p_capabilities ->> 'intent_key', p_body) IS NULL
              WHEN p_capabilities ? 'intent_key' THEN coalesce(leasehold.value_at_pointer(p_capabilities ->> 'intent_key', p_body), '') = ''
              ELSE leasehold.value_at_pointer('', pg_catalog.jsonb_build_array(p_body)) IS NULL END
$$;

-- hold_duplicate_intents enforces intent_key without once_within. It holds a new operation for
-- approval if any run of its task has an open one with the same intent. Of two in one call, the
-- first is not held. An operation that is only registered again is skipped, because it may have
-- been approved.
CREATE OR REPLACE FUNCTION leasehold.hold_duplicate_intents(p_ids text[], p_at timestamptz) RETURNS void
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
  WITH doubled AS (
    SELECT n.operation_id, array_agg(x.operation_id ORDER BY x.created_at, x.operation_id) AS same
    FROM unnest(p_ids) WITH ORDINALITY AS i(id, n)
    JOIN tool_operations n ON n.operation_id = i.id AND n.created_at = p_at AND n.revision = 0
      AND NOT n.capabilities ? 'once_within_ms'
    JOIN agent_runs nr ON nr.run_id = n.run_id
    JOIN tool_operations x ON x.tool_name = n.tool_name AND x.intent_key = n.intent_key
      AND x.status IN ('prepared','dispatching','unknown') AND x.operation_id <> n.operation_id
    JOIN agent_runs xr ON xr.run_id = x.run_id AND xr.task_id = nr.task_id
    WHERE coalesce(array_position(p_ids, x.operation_id) < i.n, true)
    GROUP BY n.operation_id
  )
  INSERT INTO operation_journal (operation_id, revision, entry, kind, from_status, evidence, created_at)
  SELECT h.operation_id, 0, nextval('operation_evidence_seq'), 'hold', 'prepared',
         jsonb_build_object('reason', 'the same intent is open already', 'operations', to_jsonb(h.same)), p_at
  FROM doubled h, add_hold(h.operation_id, 'intent')
$$;
