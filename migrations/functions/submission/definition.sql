-- The digest of a task's definition, for tasks that are submitted by SQL. It must equal the
-- digest that pkg/store computes, or the same task would conflict with itself. A test compares them.

-- exponent_form writes a non-zero number of a task's input as 1.5e+21 or 1.5e-7.
CREATE OR REPLACE FUNCTION leasehold.exponent_form(p_number numeric) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_digits text := btrim(translate(p_number::text, '-.', ''), '0');
  v_whole  integer := length(trunc(abs(p_number))::text);
BEGIN
  PERFORM require_field('input', v_whole <= 1100 AND min_scale(p_number) <= 1100,
                        'a number has more than 1100 digits before or after the point');
  RETURN CASE WHEN p_number < 0 THEN '-' ELSE '' END || rtrim(left(v_digits, 1) || '.' || substr(v_digits, 2), '.')
    || CASE WHEN abs(p_number) >= 1 THEN 'e+' || v_whole - 1 ELSE 'e-' || min_scale(p_number) - length(v_digits) + 1 END;
END $$;

-- canonical_input is protocol.Canonical with the limits of a task's input.
CREATE OR REPLACE FUNCTION leasehold.canonical_input(p_input jsonb) RETURNS text
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET standard_conforming_strings = on AS $$
DECLARE
  v_text  text;
  v_count bigint;
BEGIN
  PERFORM require_field('input', NOT p_input @? 'strict $.**{512} ? (@.type() == "object" || @.type() == "array")',
                        'is nested deeper than 512');
  -- A node's path has four bytes for each level, so paths sort in document order.
  WITH RECURSIVE node(path, place, key, value) AS (
    SELECT ''::bytea, 1::bigint, NULL::text, p_input
    UNION ALL
    SELECT n.path || int4send(c.place::integer), c.place, c.key, c.value
    FROM node n CROSS JOIN LATERAL (
      -- Keys sort as UTF-16: unlike in UTF-8, the lead bytes EE and EF come after F0 to F4.
      SELECT row_number() OVER (ORDER BY decode(replace(replace(replace(
               encode(convert_to(m.key, 'UTF8'), 'escape'), '\\', '\134'), '\356', '\376'), '\357', '\377'), 'escape')), m.key, m.value
      FROM jsonb_each(CASE jsonb_typeof(n.value) WHEN 'object' THEN n.value END) m
      UNION ALL
      SELECT e.place, NULL, e.value
      FROM jsonb_array_elements(CASE jsonb_typeof(n.value) WHEN 'array' THEN n.value END) WITH ORDINALITY e(value, place)
    ) c(place, key, value)
    WHERE jsonb_typeof(n.value) IN ('object', 'array')
  ), token(path, size, text) AS (
    SELECT n.path, 1 + num_nonnulls(n.key), concat(CASE WHEN n.place > 1 THEN ',' END, to_json(n.key)::text || ':',
      CASE jsonb_typeof(n.value)
        WHEN 'object' THEN '{'
        WHEN 'array' THEN '['
        WHEN 'number' THEN
          CASE WHEN n.value::numeric = 0 OR (abs(n.value::numeric) >= 1e-6 AND abs(n.value::numeric) < 1e21
                                             AND min_scale(n.value::numeric) <= 1100)
               THEN trim_scale(n.value::numeric)::text ELSE exponent_form(n.value::numeric) END
        ELSE n.value::text END)
    FROM node n
    UNION ALL
    SELECT n.path || '\xff'::bytea, 0, CASE jsonb_typeof(n.value) WHEN 'object' THEN '}' ELSE ']' END
    FROM node n WHERE jsonb_typeof(n.value) IN ('object', 'array')
  )
  SELECT string_agg(t.text, '' ORDER BY t.path), sum(t.size) INTO v_text, v_count FROM token t;
  PERFORM require_field('input', v_count <= 2000000, 'exceeds the limit of 2000000 keys and values'),
          require_field('input', octet_length(v_text) <= 16 << 20, 'exceeds the limit of 16 MiB');
  RETURN v_text;
END $$;

-- definition_digest hashes a task's definition exactly as pkg/store does. p_input comes from canonical_input. As in Go, HTML
-- characters and line separators are escaped, and the ciphertext of encrypted values is left out.
CREATE OR REPLACE FUNCTION leasehold.definition_digest(
  p_tenant text, p_workflow text, p_queue text, p_priority bigint, p_max_attempts bigint, p_deadline timestamptz, p_input text,
  p_key text, p_limit bigint
) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET standard_conforming_strings = on AS $$
DECLARE
  v_text text := format('{"Tenant":%s,"Workflow":%s,"Queue":%s,"Priority":%s,"MaxAttempts":%s,"Deadline":"%sZ","Input":%s%s}',
    to_json(p_tenant), to_json(p_workflow), to_json(p_queue), p_priority, p_max_attempts,
    to_json(coalesce(p_deadline AT TIME ZONE 'UTC', '0001-01-01')) #>> '{}', p_input,
    ',"ConcurrencyKey":' || to_json(p_key)::text || ',"ConcurrencyLimit":' || p_limit);  -- NULL adds nothing
BEGIN
  v_text := replace(replace(replace(v_text, '<', '\u003c'), '>', '\u003e'), '&', '\u0026');
  v_text := regexp_replace(regexp_replace(v_text, '\u2028', '\\u2028', 'g'), '\u2029', '\\u2029', 'g');
  v_text := regexp_replace(v_text, '(\{"\$sealed":\{)"box":"[A-Za-z0-9_-]+",'
    || '("for":"[A-Za-z0-9._:/#~$+@%&=-]+","mac":"[0-9]{1,10}\.[0-9a-f]{32,64}","v":1\}\})', '\1\2', 'g');
  RETURN encode(sha256(convert_to(v_text, 'UTF8')), 'hex');
END $$;
