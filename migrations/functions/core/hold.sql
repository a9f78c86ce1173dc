-- Holds: the reasons for which an operation waits. Each is added and lifted on its own.
--
--   reason     added when                                                          lifted by
--   approval   its tool or step requires approval                                  an approval
--   intent     its task has another open operation with the same intent            an approval
--   repeat     another call has its intent (once_within)                           decide_repeat
--   rule       its request lacks a key that the rules need, or fits no schema      lift_rule_holds
--   failover   a lost history may have sent it                                     an operator's answer or release
--   withdrawn  it has the hold 'failover', and its run no longer wants it          nothing
--   lookup     after a loss of commits, a query must first look for its effect     record_lookup
--   unwanted   its agent was interrupted, or the call follows a failed write       nothing; its agent cancels it
--
-- tool_operations.hold shows one hold of a prepared operation for as long as any remains. Indexes and released programs
-- read that column. A hold that is set at registration is stored only in that column, until add_hold or lift_holds
-- copies it to operation_holds. A caller that changes an operation's holds must have locked the operation.

-- known_hold returns the reason that a stored hold stands for. Workers of protocol 8 or older store any name that a workflow
-- has given, and each such name means 'approval'. So a new reason must be added here, and to needsApproval in dbquery.
CREATE OR REPLACE FUNCTION leasehold.known_hold(p_hold text) RETURNS text
LANGUAGE sql IMMUTABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT CASE WHEN p_hold NOT IN ('intent','repeat','rule','failover','withdrawn','lookup','unwanted') THEN 'approval' ELSE p_hold END $$;

-- holds_of lists the holds of an open operation that have started.
CREATE OR REPLACE FUNCTION leasehold.holds_of(p_id text) RETURNS text[]
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_shown text := (SELECT known_hold(o.hold) FROM tool_operations o WHERE o.operation_id = p_id);
  v_holds text[] := ARRAY(
    SELECT DISTINCT known_hold(h.reason) FROM operation_holds h WHERE h.operation_id = p_id AND h.starts_at = '-infinity' ORDER BY 1);
BEGIN
  IF v_shown IS NULL OR v_shown = ANY (v_holds) THEN
    RETURN v_holds;
  END IF;
  -- Programs of protocol 3 or older overwrote an earlier hold when they set 'failover' or 'repeat'. For 'repeat', they
  -- saved the earlier hold in operation_intents. For 'failover' they did not, so assume that it was 'approval'.
  RETURN array_remove(v_holds || v_shown || CASE v_shown
    WHEN 'failover' THEN 'approval'
    WHEN 'repeat' THEN (SELECT replace(known_hold(i.hold), 'failover', 'approval') FROM operation_intents i WHERE i.operation_id = p_id) END, NULL);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.holds_of TO leasehold_operator, leasehold_auditor;

-- has_hold reports whether an operation has the given hold. Unlike holds_of, it also counts a hold whose start is in the future.
CREATE OR REPLACE FUNCTION leasehold.has_hold(p_id text, p_reason text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (SELECT FROM operation_holds h WHERE h.operation_id = p_id AND h.reason = p_reason) OR p_reason = ANY (holds_of(p_id));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.has_hold TO leasehold_operator, leasehold_auditor;

-- add_hold adds a hold, or moves its start to an earlier time.
CREATE OR REPLACE FUNCTION leasehold.add_hold(p_id text, p_reason text, p_starts_at timestamptz DEFAULT '-infinity') RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  INSERT INTO operation_holds (operation_id, reason) SELECT p_id, unnest(holds_of(p_id)) ON CONFLICT DO NOTHING;
  INSERT INTO operation_holds AS h VALUES (p_id, p_reason, p_starts_at)
  ON CONFLICT (operation_id, reason) DO UPDATE SET starts_at = p_starts_at WHERE p_starts_at < h.starts_at;
  PERFORM show_hold(p_id, NULL);
END $$;

-- hold_for_approval makes an unsent operation wait for approval, and journals the reason p_why for the approver to read.
CREATE OR REPLACE FUNCTION leasehold.hold_for_approval(p_id text, p_why text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM add_hold(p_id, 'approval');
  INSERT INTO operation_journal (operation_id, revision, entry, kind, from_status, evidence, created_at)
  VALUES (p_id, 0, nextval('operation_evidence_seq'), 'hold', 'prepared', jsonb_build_object('reason', p_why), p_at);
END $$;

-- lift_holds removes the given holds and no others.
CREATE OR REPLACE FUNCTION leasehold.lift_holds(p_id text, p_reasons text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  INSERT INTO operation_holds (operation_id, reason) SELECT p_id, unnest(holds_of(p_id)) ON CONFLICT DO NOTHING;
  DELETE FROM operation_holds h WHERE h.operation_id = p_id AND known_hold(h.reason) = ANY (p_reasons);
  PERFORM show_hold(p_id, p_at);
END $$;

-- show_hold updates tool_operations.hold. 'repeat' is shown first, because it may end the operation without an operator.
-- Lifting a hold moves updated_at to p_at. Otherwise dispatchers would miss the operation, because each reads a lane only from
-- the updated_at that it has reached (order/lane.sql).
CREATE OR REPLACE FUNCTION leasehold.show_hold(p_id text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_hold text := (SELECT h.reason FROM operation_holds h WHERE h.operation_id = p_id AND h.starts_at = '-infinity'
                  ORDER BY array_position('{repeat,failover,approval,intent,rule,unwanted,lookup}', h.reason) LIMIT 1);
BEGIN
  UPDATE tool_operations o SET hold = v_hold, updated_at = coalesce(p_at, o.updated_at)
  WHERE o.operation_id = p_id AND o.status IS NOT DISTINCT FROM 'prepared' AND o.hold IS DISTINCT FROM v_hold;
END $$;

-- needs_approval reports whether an operation waits for an operator: its tool or step requires
-- approval, its intent was already open, or a failover may have lost an earlier send. An expired
-- approval counts as none, so no sweep has to revoke it.
CREATE OR REPLACE FUNCTION leasehold.needs_approval(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN p.status = 'prepared' AND (coalesce(known_hold(p.hold) IN ('approval','intent','failover'), false) OR coalesce(p.approved_until <= p_at, false));
END $$;
