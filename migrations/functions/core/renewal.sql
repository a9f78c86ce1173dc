-- Resumable calls: those of tools with the capability heartbeat_ms. Such a call may work for hours under a short claim, which its
-- sender renews. After an interruption, a reconciler's resend goes on from the progress that the call has saved.

-- is_resumable is inlined.
CREATE OR REPLACE FUNCTION leasehold.is_resumable(p_capabilities jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_capabilities ? 'heartbeat_ms' $$;

-- sender_of returns the owner of p's claim or resend grant, if that is live at p_at. A reconciler's mere reservation does not count.
CREATE OR REPLACE FUNCTION leasehold.sender_of(p leasehold.tool_operations, p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN CASE
    WHEN p.status = 'dispatching' AND p.dispatch_until > p_at THEN p.dispatch_owner
    WHEN p.status = 'unknown' AND p.reconcile_until > p_at THEN (
      SELECT j.owner FROM operation_journal j
      WHERE j.operation_id = p.operation_id AND j.revision = p.revision AND j.entry = 0 AND j.kind = 'resend' AND j.owner = p.reconcile_owner)
  END;
END $$;

-- renew_claim extends a live claim or resend grant, and stores p_progress unless that is null. It returns the stored progress, and
-- the call's marks (stop.sql). It returns no row if the claim has ended. The claim of a stopped call is not extended, so it expires
-- even if the function ignores its context.
--
-- A renewal is no new attempt and no evidence. So it is not journaled, and keeps the revision under which the sender will store
-- its result. It lets the function go on sending, so it enters the gate as a send does.
CREATE OR REPLACE FUNCTION leasehold.renew_claim(p_id text, p_owner text, p_revision bigint, p_ttl_ms bigint, p_progress text)
RETURNS TABLE (wanted boolean, progress text, stopped boolean)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET lock_timeout = '2s' AS $$
#variable_conflict use_column
DECLARE
  v_op       tool_operations := lock_operation(p_id, true);
  v_at       timestamptz := clock_timestamp();
  v_until    timestamptz := extend_send_window(v_op, v_at + checked_ttl(p_ttl_ms, 'heartbeat'));
  v_advanced boolean := p_progress IS NOT NULL AND p_progress IS DISTINCT FROM v_op.progress;
BEGIN
  PERFORM require_field('progress', coalesce(octet_length(p_progress), 0) <= 1024, 'must have at most 1024 bytes');
  -- An expired claim is never revived, because a reconciler or an operator may already rely on its end.
  IF (v_op.revision = p_revision AND sender_of(v_op, v_at) = p_owner) IS NOT TRUE THEN
    RETURN;
  END IF;
  IF stop_of(p_id) IS NOT NULL THEN
    UPDATE tool_operations o SET progress = p_progress, progress_at = v_at WHERE o.operation_id = p_id AND v_advanced;
    RETURN QUERY SELECT true, coalesce(p_progress, v_op.progress), true;
    RETURN;
  END IF;
  IF v_advanced THEN
    v_op.progress := p_progress;
    v_op.progress_at := v_at;
    -- Work that advances needs no operator, however often it was interrupted.
    v_op.rounds := 0;
    v_op.attention := NULL;
  END IF;
  IF v_op.status = 'dispatching' THEN
    v_op.dispatch_until := v_until;
  ELSE
    -- If a late response has made the operation due before the end of its grant, do not postpone that round.
    v_op.next_attempt_at := CASE WHEN v_op.next_attempt_at < v_op.reconcile_until THEN v_op.next_attempt_at ELSE v_until END;
    v_op.reconcile_until := v_until;
  END IF;
  UPDATE tool_operations o
  SET last_send_until = v_until, dispatch_until = v_op.dispatch_until, reconcile_until = v_op.reconcile_until, next_attempt_at = v_op.next_attempt_at,
      progress = v_op.progress, progress_at = v_op.progress_at, rounds = v_op.rounds, attention = v_op.attention
  WHERE o.operation_id = p_id;
  RETURN QUERY SELECT is_wanted(v_op), v_op.progress, false;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.renew_claim TO leasehold_dispatcher, leasehold_reconciler;

-- keeps_crashing reports whether a resumable call seems to end the process that runs it, as by using too much memory. The next
-- attempt would end another reconciler, which then could not ask for an operator. So the database counts the attempts whose
-- sender has stored nothing: it allows 5 since the last progress, and 20 in all. An operator's authorization starts both again.
CREATE OR REPLACE FUNCTION leasehold.keeps_crashing(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN (
    WITH entry AS MATERIALIZED (
      SELECT j.kind, j.revision, j.claim_revision, j.owner, j.created_at FROM operation_journal j WHERE j.operation_id = p.operation_id)
    SELECT count(*) FILTER (WHERE a.created_at > coalesce(p.progress_at, '-infinity')) >= 5 OR count(*) >= 20
    FROM entry a
    WHERE a.kind IN ('claim','resend') AND a.revision > coalesce((SELECT max(e.revision) FROM entry e WHERE e.kind = 'authorize'), 0)
      AND NOT EXISTS (SELECT FROM entry e WHERE e.claim_revision = a.revision AND e.owner = a.owner AND e.kind IN ('result','query','evidence')));
END $$;
