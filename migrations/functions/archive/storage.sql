-- The size of the schema, and how fast it grows.

CREATE OR REPLACE FUNCTION leasehold.schema_bytes() RETURNS bigint
LANGUAGE sql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT sum(pg_total_relation_size(c.oid))::bigint FROM pg_class c WHERE c.relnamespace = 'leasehold'::regnamespace AND c.relkind = 'r'
$$;

-- storage_stats returns the schema's size, its growth over the last day, and the number of runs that could not be archived or
-- purged (retention_failures). With less than a day of samples the growth is extrapolated, and with less than a minute it is
-- null.
CREATE OR REPLACE FUNCTION leasehold.storage_stats(OUT bytes bigint, OUT bytes_per_day bigint, OUT failures bigint)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
#variable_conflict use_variable
BEGIN
  bytes := schema_bytes();
  SELECT (bytes - s.bytes) * 86400 / extract(epoch FROM now() - s.taken_at) INTO bytes_per_day
  FROM storage_samples s WHERE s.taken_at <= now() - interval '1 minute'
  ORDER BY abs(extract(epoch FROM now() - interval '1 day' - s.taken_at)) LIMIT 1;
  failures := (SELECT count(*) FROM retention_failures);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.storage_stats TO leasehold_reconciler, leasehold_operator, leasehold_auditor;

-- sample_storage records the schema's size, and deletes the rows of retention_failures that are older than two days.
-- Each failed attempt to archive or purge a run refreshes its row, so such an old row means that no retention rule
-- covers the run any longer. The function does nothing if the size was recorded in the last half hour.
CREATE OR REPLACE FUNCTION leasehold.sample_storage() RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET lock_timeout = '5s' AS $$
BEGIN
  IF EXISTS (SELECT FROM storage_samples s WHERE s.taken_at BETWEEN now() - interval '30 minutes' AND now()) THEN
    RETURN;
  END IF;
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  DELETE FROM storage_samples s WHERE s.taken_at NOT BETWEEN now() - interval '2 days' AND now() + interval '1 hour';
  DELETE FROM retention_failures f WHERE f.failed_at < now() - interval '2 days';
  INSERT INTO storage_samples VALUES (now(), schema_bytes()) ON CONFLICT DO NOTHING;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.sample_storage TO leasehold_reconciler;

INSERT INTO leasehold.storage_samples SELECT now(), leasehold.schema_bytes() WHERE NOT EXISTS (SELECT FROM leasehold.storage_samples);
