
-- clamp_leases shortens leases that last too long because the database clock was set back, and
-- those beyond the limit of checked_ttl. Each gets its original length from now, and no less,
-- because its owner counts from its own request. Claims are not shortened: their expiry is
-- journaled, and an operation may become unknown late, but never early.
CREATE OR REPLACE FUNCTION leasehold.clamp_leases(p_limit integer) RETURNS TABLE (
  run_id uuid, owner text, epoch bigint, clamped_ms bigint
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
#variable_conflict use_column
DECLARE
  v_at   timestamptz;
  v_runs uuid[];
BEGIN
  v_runs := ARRAY(
    SELECT l.run_id FROM worker_leases l
    WHERE l.owner IS NOT NULL
      AND (l.updated_at > now() + interval '1 second' OR l.expires_at > now() + interval '1 hour')
    ORDER BY l.run_id LIMIT least(p_limit, 1000) FOR NO KEY UPDATE OF l SKIP LOCKED);
  IF cardinality(v_runs) = 0 THEN
    RETURN;
  END IF;
  PERFORM enter_gate(false);
  v_at := clock_timestamp();
  PERFORM write_audit('clock', 'clamp', NULL, NULL, NULL, 'leases were dated in the future: the database''s clock was set back',
                      jsonb_build_object('runs', to_jsonb(v_runs)));
  RETURN QUERY
    WITH old AS (
      SELECT l.run_id, l.expires_at, least(greatest(l.expires_at - l.updated_at, interval '0'), interval '1 hour') AS ttl
      FROM worker_leases l
      WHERE l.run_id = ANY (v_runs) AND l.owner IS NOT NULL
        AND (l.updated_at > v_at OR l.expires_at > v_at + interval '1 hour')
    )
    UPDATE worker_leases l SET expires_at = v_at + old.ttl, updated_at = v_at
    FROM old WHERE l.run_id = ANY (ARRAY[old.run_id])
    RETURNING l.run_id, l.owner, l.epoch, milliseconds(old.expires_at - l.expires_at);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.clamp_leases TO leasehold_reconciler;
