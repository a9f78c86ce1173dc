-- Reading capabilities: the settings of a tool that are stored with each of its operations.

CREATE OR REPLACE FUNCTION leasehold.capability_ms(p_capabilities jsonb, p_key text) RETURNS interval
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN coalesce((p_capabilities ->> p_key)::bigint, 0) * interval '1 millisecond';
END $$;

-- may_duplicate reports whether a second send may cause a second effect.
CREATE OR REPLACE FUNCTION leasehold.may_duplicate(p_capabilities jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
  SELECT coalesce(p_capabilities ->> 'class', 'none') NOT IN ('idempotency_key','deterministic_id')
     AND NOT coalesce((p_capabilities ->> 'read_only')::boolean, false)
$$;

-- resource_of returns the value that the tool's resource_key, a JSON Pointer, selects in a request. The result is null
-- if the tool has no resource_key or the request lacks the field. The function is inlined.
CREATE OR REPLACE FUNCTION leasehold.resource_of(p_capabilities jsonb, p_body jsonb) RETURNS text
LANGUAGE sql IMMUTABLE AS
$$ SELECT leasehold.value_at_pointer(pg_catalog.jsonb_object_field_text(p_capabilities, 'resource_key'), p_body) $$;

-- lacks_intent reports whether a request has no value from which to identify its intent, although its tool needs one.
-- With once_within an empty string counts as missing, so that requests that leave the field empty are not taken for
-- repeats of each other. The function has no SET clause, so that it is inlined.
CREATE OR REPLACE FUNCTION leasehold.lacks_intent(p_capabilities jsonb, p_body jsonb) RETURNS boolean
LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN NOT p_capabilities ? 'once_within_ms'
                THEN p_capabilities ? 'intent_key' AND leasehold.value_at_pointer(p_capabilities ->> 'intent_key', p_body) IS NULL
              WHEN p_capabilities ? 'intent_key' THEN coalesce(leasehold.value_at_pointer(p_capabilities ->> 'intent_key', p_body), '') = ''
              ELSE leasehold.value_at_pointer('', pg_catalog.jsonb_build_array(p_body)) IS NULL END
$$;

-- lacks_key reports whether a request has no value for the intent or the resource.
CREATE OR REPLACE FUNCTION leasehold.lacks_key(p jsonb, p_body jsonb) RETURNS boolean
LANGUAGE sql STABLE AS
$$ SELECT leasehold.lacks_intent(p, p_body) OR (p ? 'resource_key' AND leasehold.resource_of(p, p_body) IS NULL) $$;

-- has_other_class reports whether the class that a sender declares differs from the one in p_stored, an operation's
-- capabilities. It is also true if p_stored has read_only and the sender does not. If both have trust_annotations,
-- read_only comes from the MCP server and is not compared.
CREATE OR REPLACE FUNCTION leasehold.has_other_class(p_sender jsonb, p_stored jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT (own -> 'class' <> p_stored -> 'class'
    OR (p_stored ? 'read_only' AND NOT own ? 'read_only' AND NOT (own ? 'trust_annotations' AND p_stored ? 'trust_annotations'))) IS TRUE
  FROM (SELECT p_sender -> 'capabilities') s(own)
$$;
