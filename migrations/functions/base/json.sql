-- JSON Pointers.

-- value_at_pointer returns the value at a JSON Pointer as text, or null if there is none. A long value is
-- replaced by its hash, so that it can be indexed. An encrypted value ($sealed) is represented by its keyed digest. Only
-- values that were encrypted for use as an intent ("for": "once#") have comparable digests, so any other gives null.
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
    v_path[i] := replace(replace(v_path[i], '~1', '/'), '~0', '~');  -- this order decodes "~01" to "~1" (RFC 6901)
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

CREATE OR REPLACE FUNCTION leasehold.pointer_path(p_pointer text) RETURNS text[]
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT ARRAY(SELECT replace(replace(t.token, '~1', '/'), '~0', '~')
               FROM unnest((string_to_array(p_pointer, '/'))[2:]) WITH ORDINALITY AS t(token, n) ORDER BY t.n)
$$;
