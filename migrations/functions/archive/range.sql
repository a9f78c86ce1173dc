-- Ranges of run ids that an archive or purge pass need not read again. They affect cost, never what may be archived or
-- purged.
--
-- For each retention rule, a range stores the earliest finish time of its runs. A pass skips the range if, for every
-- rule, that time is more recent than the rule's age. So a range stays valid when an age is changed. The stored time is
-- never later than the scan that recorded the range. It is therefore also a lower bound for runs that were still live,
-- and for later runs whose derived id falls inside the range. Ranges expire after a day.

-- runs_to_scan returns up to 1,000 runs after p_after in id order, and skips the ranges in which nothing is due. In
-- each row, section is the end of the last range that was skipped before that run, or p_after if none was.
CREATE OR REPLACE FUNCTION leasehold.runs_to_scan(p_scan bytea, p_purge boolean, p_after uuid, p_age_ms bigint[]) RETURNS TABLE (
  run_id uuid, task_id text, tenant_id text, workflow text, queue text, revision bigint, created_at timestamptz, finished_at timestamptz, section uuid
)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_skip record;
  v_left integer := batch_size(1000);
  v_read integer;
BEGIN
  section := p_after;
  FOR v_skip IN
    (SELECT k.after, k.through FROM kept_ranges k
     WHERE k.scan = p_scan AND k.through > p_after AND now() - k.found_at BETWEEN '0' AND '1 day'
       AND NOT EXISTS (SELECT FROM unnest(k.oldest, p_age_ms) AS r(oldest, ms) WHERE r.ms > 0 AND r.oldest <= now() - r.ms * interval '1 millisecond')
     ORDER BY k.through)
    UNION ALL SELECT 'ffffffff-ffff-ffff-ffff-ffffffffffff', NULL
  LOOP
    IF v_skip.after > section THEN
      RETURN QUERY
        (SELECT x.run_id, x.task_id, x.tenant_id, x.workflow, x.queue, x.revision, x.created_at, x.finished_at, section
         FROM agent_runs x WHERE x.run_id > section AND x.run_id <= v_skip.after ORDER BY x.run_id LIMIT v_left)
        UNION ALL
        (SELECT x.run_id, x.task_id, x.tenant_id, x.workflow, x.queue, x.revision, x.created_at, x.finished_at, section
         FROM archived_runs x WHERE p_purge AND x.run_id > section AND x.run_id <= v_skip.after ORDER BY x.run_id LIMIT v_left)
        ORDER BY 1 LIMIT v_left;
      GET DIAGNOSTICS v_read = ROW_COUNT;
      v_left := v_left - v_read;
      EXIT WHEN v_left = 0;
    END IF;
    section := v_skip.through;
  END LOOP;
END $$;

-- keep_range records a range of p_runs runs, unless it is cheap to read again or another pass is recording one.
CREATE OR REPLACE FUNCTION leasehold.keep_range(p leasehold.kept_ranges, p_runs integer) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF p_runs >= 100 AND NOT current_setting('transaction_read_only')::boolean AND pg_try_advisory_xact_lock(hashtextextended('kept ranges', 2)) THEN
    DELETE FROM kept_ranges k WHERE k.found_at < now() - interval '1 day';
    DELETE FROM kept_ranges k WHERE k.scan = p.scan AND k.through > p.after AND k.through <= p.through;
    INSERT INTO kept_ranges VALUES (p.*);
  END IF;
END $$;

CREATE OR REPLACE TRIGGER kept_ranges_untruncated BEFORE TRUNCATE ON leasehold.kept_ranges
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
