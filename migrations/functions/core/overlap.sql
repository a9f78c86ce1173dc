-- Repeatable calls: two attempts of such a call have the effect of one, even if they overlap. So its resend does not wait
-- until the previous attempt can no longer act. Whatever relies on the call's outcome waits for that instead.
--
-- The time in which an attempt can act is its window. A grant that overlaps earlier attempts journals the end of their windows:
--
--   earlier_until     of all that may be executed. Failures, operators' verdicts, undos, resources and concurrency keys wait for it.
--   unanswered_until  of those that the service has not answered. Without an idempotency key, a success waits for it too.

-- may_overlap reports whether a call's attempts may have overlapped, and have effects. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.may_overlap(p_capabilities jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_capabilities ? 'repeatable' AND NOT p_capabilities ? 'read_only' $$;

-- is_repeatable reports whether p may still be resent as a repeatable call (reliable_capabilities).
CREATE OR REPLACE FUNCTION leasehold.is_repeatable(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE WHEN p.capabilities ? 'repeatable' THEN reliable_capabilities(p) ? 'repeatable' ELSE false END;
END $$;

-- repeats_without_key reports whether a resend of p is safe although the service cannot recognise it.
CREATE OR REPLACE FUNCTION leasehold.repeats_without_key(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN may_duplicate(p.capabilities) AND is_repeatable(p);
END $$;

-- attempt_windows returns the ends of the windows of a repeatable call. The first two columns are those of its newest grant, and
-- are null if that overlapped nothing. The last two also cover the newest attempt.
CREATE OR REPLACE FUNCTION leasehold.attempt_windows(
  p leasehold.tool_operations,
  OUT earlier_until timestamptz, OUT earlier_unanswered_until timestamptz, OUT all_until timestamptz, OUT unanswered_until timestamptz
)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_newest   operation_journal;
  v_until    timestamptz;
  v_answered boolean;
BEGIN
  SELECT * INTO v_newest FROM operation_journal j
  WHERE j.operation_id = p.operation_id AND j.entry = 0 AND j.kind IN ('claim','resend','ask_cancel') ORDER BY j.revision DESC LIMIT 1;
  -- An attempt cannot act any more once it has succeeded, was rejected or was not executed. It still can after another error.
  SELECT least(send_window_end(p), min(e.created_at) FILTER (WHERE e.basis IN ('succeeded','rejected','not_sent','not_executed'))),
         coalesce(bool_or(e.evidence @> '{"answered":true}'), false)
  INTO v_until, v_answered FROM operation_journal e
  WHERE e.operation_id = p.operation_id AND e.claim_revision = v_newest.revision AND e.owner = v_newest.owner AND e.trusted
    AND v_newest.kind <> 'ask_cancel';
  earlier_until := v_newest.evidence ->> 'earlier_until';
  earlier_unanswered_until := v_newest.evidence ->> 'unanswered_until';
  all_until := greatest(earlier_until, v_until);
  unanswered_until := greatest(earlier_unanswered_until, CASE WHEN NOT v_answered THEN v_until END);
END $$;

-- earlier_until returns when the attempts before p's newest one can no longer act. It is null unless the newest has overlapped them.
CREATE OR REPLACE FUNCTION leasehold.earlier_until(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE WHEN may_overlap(p.capabilities) THEN (attempt_windows(p)).earlier_until END;
END $$;

-- resend_from returns the time from which earlier attempts no longer hold up a resend of p. For a repeatable call, that is when
-- the newest attempt's sender has recorded its outcome, or has lost its claim.
CREATE OR REPLACE FUNCTION leasehold.resend_from(p leasehold.tool_operations) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE WHEN is_repeatable(p) THEN least(in_flight_until(p), p.last_send_until, attempt_ended_at(p.operation_id)) ELSE in_flight_until(p) END;
END $$;

-- note_overlap returns the evidence of a resend that is granted at p_at, which is null unless it overlaps an earlier attempt.
CREATE OR REPLACE FUNCTION leasehold.note_overlap(p leasehold.tool_operations, p_at timestamptz) RETURNS jsonb
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v record;
BEGIN
  IF may_overlap(p.capabilities) THEN
    v := attempt_windows(p);
    IF v.all_until > p_at THEN
      PERFORM keep_resource(p, v.all_until);
      RETURN jsonb_strip_nulls(jsonb_build_object('earlier_until', v.all_until, 'unanswered_until', v.unanswered_until));
    END IF;
  END IF;
  RETURN NULL;
END $$;

-- success_from returns the time from which p may succeed, or null. Once it has succeeded, its run may change or remove the effect.
-- An attempt that was never answered could then restore it, unless the service recognises its idempotency key.
-- p_by_newest says that the success is the response to the newest attempt, and has not been journaled yet.
CREATE OR REPLACE FUNCTION leasehold.success_from(p leasehold.tool_operations, p_by_newest boolean) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v record;
BEGIN
  IF NOT may_overlap(p.capabilities) OR p.capabilities @> '{"class":"idempotency_key"}' OR delivered_attempts(p.operation_id) <= 1 THEN
    RETURN NULL;
  END IF;
  v := attempt_windows(p);
  RETURN CASE WHEN p_by_newest THEN v.earlier_unanswered_until ELSE v.unanswered_until END;
END $$;

-- in_flight_ms returns for how long a late attempt of a call can still act. A workflow's own undo waits for that.
CREATE OR REPLACE FUNCTION leasehold.in_flight_ms(p_id text) RETURNS bigint
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ SELECT coalesce((SELECT milliseconds(in_flight_until(o) - now()) FROM tool_operations o WHERE o.operation_id = p_id), 0) $$;
GRANT EXECUTE ON FUNCTION leasehold.in_flight_ms TO leasehold_worker;
