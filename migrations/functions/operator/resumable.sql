-- Whether a resumable call (core/renewal.sql) needs an operator's attention. After its first interruption such a call is unknown
-- until it ends, so neither its status nor unknown_since says that. These functions only read.

-- resumable_state returns a dbquery.ResumableState for the resumable call p, which is dispatching or unknown. It has no data of the call.
--
-- An attempt is sound if it has saved new progress. Saving is optional, so an attempt is also sound if it has worked for 15 minutes
-- and has not ended with an error or a timeout of its own. The other attempts since the last sound one are failures, once they have ended.
--
-- The call is in progress if an attempt is running, will soon start or waits for a slot, unless it has three failures or needs
-- manual review. The database does not know the slots. It assumes that they are full if the call is overdue while a reconciler
-- runs another call of its tool.
CREATE OR REPLACE FUNCTION leasehold.resumable_state(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_running     boolean := sender_of(p, now()) IS NOT NULL;
  v_stop        jsonb := stop_of(p.operation_id);
  v_halted      timestamptz := least(p.last_send_until, now());
  v_due         timestamptz := coalesce(p.dispatch_until, greatest(p.next_attempt_at, p.reconcile_until));
  v_started     timestamptz;
  v_unsound     timestamptz[];  -- the ends of the attempts since the last sound one, oldest first
  v_failures    integer;
  v_overdue     boolean := v_due <= now() - interval '1 minute';  -- the minute matches patience in internal/control/causes
  v_queued      boolean;
  v_in_progress boolean;
BEGIN
  WITH entry AS MATERIALIZED (
    SELECT j.kind, j.revision, j.claim_revision, j.owner, j.created_at, j.evidence ? 'ended' AS failed,
           -- A reconciler adds 'rounds' if the attempt has ended with the progress that it began with.
           j.evidence ? 'rounds' AS repeated
    FROM operation_journal j WHERE j.operation_id = p.operation_id
  ), attempt AS (
    SELECT a.revision, a.created_at AS started, r.failed, r.repeated,
           coalesce(r.at, lead(a.created_at) OVER (ORDER BY a.revision), v_halted) AS ended
    FROM entry a LEFT JOIN (
      SELECT e.claim_revision, e.owner, min(e.created_at) AS at, bool_or(e.failed) AS failed, bool_or(e.repeated) AS repeated
      FROM entry e WHERE e.kind IN ('result','query') GROUP BY 1, 2) r ON (r.claim_revision, r.owner) = (a.revision, a.owner)
    WHERE a.kind IN ('claim','resend'))
  SELECT max(a.started), array_agg(a.ended ORDER BY a.revision) FILTER (WHERE a.revision > coalesce((
           SELECT max(s.revision) FROM attempt s
           WHERE (s.started <= p.progress_at AND s.repeated IS NOT TRUE) OR (s.ended - s.started >= interval '15 minutes' AND s.failed IS NOT TRUE)), 0))
  INTO v_started, v_unsound FROM attempt a;
  v_failures := greatest(cardinality(v_unsound) - v_running::integer, 0);

  v_queued := v_overdue IS TRUE AND v_stop IS NULL AND EXISTS (
    SELECT FROM tool_operations o
    WHERE o.tool_name = p.tool_name AND o.status = 'unknown' AND o.next_attempt_at > now() AND sender_of(o, now()) IS NOT NULL);
  v_in_progress := p.attention IS NULL AND p.settled_at IS NULL AND v_failures < 3 AND (v_running OR v_queued OR (
    -- The 15 minutes are for a resend that keeps being refused.
    v_stop IS NULL AND NOT v_overdue AND in_flight_until(p) > now() - interval '15 minutes'
    AND last_basis(p.operation_id) NOT IN ('not_sent','not_executed') AND NOT has_hold(p.operation_id, 'failover'))) IS TRUE;
  RETURN jsonb_build_object(
    'running', v_running, 'queued', v_queued, 'in_progress', v_in_progress, 'failures', v_failures, 'progress_at', p.progress_at,
    'since', CASE WHEN v_in_progress AND v_running THEN greatest(v_started, p.progress_at)
                  ELSE greatest(p.unknown_since, coalesce(v_unsound[1], v_halted)) END,
    'resumes_at', CASE WHEN NOT v_running AND v_due IS NOT NULL AND p.settled_at IS NULL AND v_stop IS NULL AND awaited_decision(p) IS NULL
                       THEN greatest(v_due, resend_from(p)) END,
    'crashing', p.attention IS NOT NULL AND keeps_crashing(p), 'stopped', v_stop IS NOT NULL,
    'in_flight_until', CASE WHEN v_stop IS NOT NULL AND in_flight_until(p) > now() THEN in_flight_until(p) END,
    -- A withdrawn call gets no further attempt, so nothing will clean up.
    'stopping', v_stop IS NULL AND NOT is_wanted(p) AND NOT has_hold(p.operation_id, 'withdrawn'));
END $$;
