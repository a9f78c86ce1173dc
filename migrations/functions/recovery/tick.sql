-- A schedule's tick may have created a task in the lost commits, and a second task would repeat its effects under new operation
-- ids. So a loss drops every tick until its acknowledgement. The recovery names those ticks, for an operator to make up.

-- drop_lost_ticks drops the ticks until p_at, and records their periods. p_first_at is when the first of the losses that are being
-- recovered was acknowledged.
CREATE OR REPLACE FUNCTION leasehold.drop_lost_ticks(p_first_at timestamptz, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  DELETE FROM lost_ticks t WHERE t.until < p_first_at;
  INSERT INTO lost_ticks (schedule, since, until, timings)
  SELECT s.name, s.handled_until, p_at, s.earlier_timings || jsonb_build_object('cron', s.cron, 'time_zone', s.time_zone, 'offset_ms', s.offset_ms)
  FROM schedules s WHERE s.due_at IS NOT NULL AND s.handled_until < p_at;
  UPDATE schedules s SET handled_until = greatest(s.handled_until, p_at);
END $$;

-- count_lost_ticks stores the ticks of one period, and adds p_skipped to its schedule's counter. A repeat changes nothing. The
-- audit log keeps the ticks after the recovery has ended.
CREATE OR REPLACE FUNCTION leasehold.count_lost_ticks(
  p_schedule text, p_until timestamptz, p_ticks jsonb, p_skipped bigint, p_actor text, p_reason text
) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
BEGIN
  UPDATE lost_ticks t SET ticks = p_ticks WHERE (t.schedule, t.until) = (p_schedule, p_until) AND t.ticks IS NULL;
  IF FOUND THEN
    UPDATE schedules s SET skipped = s.skipped + p_skipped WHERE s.name = p_schedule AND s.created_at < p_until;
    PERFORM enter_gate(false);
    PERFORM write_audit(p_actor, 'recovery', NULL, NULL, NULL, p_reason, e.ticks) FROM jsonb_array_elements(p_ticks) e(ticks);
  END IF;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.count_lost_ticks TO leasehold_operator;
