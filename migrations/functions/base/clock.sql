-- Durations.

CREATE OR REPLACE FUNCTION leasehold.checked_ttl(p_ms bigint, p_what text) RETURNS interval
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF p_ms IS NULL OR p_ms <= 0 OR p_ms > 3600000 THEN
    RAISE EXCEPTION '% must be between 1 ms and 1 h, got % ms', p_what, coalesce(p_ms::text, 'null')
      USING ERRCODE = 'LH003';
  END IF;
  RETURN p_ms * interval '1 millisecond';
END $$;

-- milliseconds has no SET clause, so that PostgreSQL inlines it. Otherwise its body would be planned again in each statement.
CREATE OR REPLACE FUNCTION leasehold.milliseconds(p interval) RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS
$$ SELECT (extract(epoch FROM p) * 1000)::bigint $$;
