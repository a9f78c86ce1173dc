-- Durations and time-ordered ids.

CREATE OR REPLACE FUNCTION leasehold.checked_ttl(p_ms bigint, p_what text) RETURNS interval
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF p_ms IS NULL OR p_ms <= 0 OR p_ms > 3600000 THEN
    RAISE EXCEPTION '% must be between 1 ms and 1 h, got % ms', p_what, coalesce(p_ms::text, 'null')
      USING ERRCODE = 'LH003';
  END IF;
  RETURN p_ms * interval '1 millisecond';
END $$;

-- milliseconds and new_run_id are inlined. As calls, they would be planned again in each statement.

CREATE OR REPLACE FUNCTION leasehold.milliseconds(p interval) RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS
$$ SELECT (extract(epoch FROM p) * 1000)::bigint $$;

-- new_run_id returns a time-ordered UUID (RFC 9562 version 7), so that new runs are adjacent in the
-- indexes. Callers cannot choose a run id.
CREATE OR REPLACE FUNCTION leasehold.new_run_id() RETURNS uuid
LANGUAGE sql VOLATILE AS $$
  SELECT encode(
    set_byte(
      overlay(uuid_send(gen_random_uuid())
              PLACING substring(int8send((extract(epoch FROM clock_timestamp()) * 1000)::bigint) FROM 3)
              FROM 1 FOR 6),
      6, (get_byte(uuid_send(gen_random_uuid()), 6) & 15) | 112),
    'hex')::pg_catalog.uuid
$$;

-- lock_wait_ms is how long a call may wait for a row lock. Only a call with one item waits: a batch
-- would delay its other items, and could deadlock.
CREATE OR REPLACE FUNCTION leasehold.lock_wait_ms(p_items integer, p_lock_timeout_ms integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_items = 1 AND p_lock_timeout_ms > 0 THEN p_lock_timeout_ms ELSE 0 END $$;
