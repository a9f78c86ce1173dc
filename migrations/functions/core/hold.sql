-- Adding, lifting and reading the holds of an operation. hold_reason.sql lists the reasons. Each hold is added and lifted on its own.
--
-- tool_operations.hold shows one hold of a prepared operation for as long as any remains. Indexes and views
-- read that column. A hold that is set at registration is stored only in that column, until add_hold or lift_holds
-- copies it to operation_holds. A caller that changes an operation's holds must have locked the operation.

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
  -- In older rows, 'failover' or 'repeat' has overwritten an earlier hold. For 'repeat', operation_intents has the earlier
  -- hold. For 'failover' it is lost, so assume that it was 'approval'.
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
  PERFORM annotate_operation(o, 'hold', jsonb_build_object('reason', p_why), p_at) FROM find_operation(p_id) o;
END $$;

-- lift_holds removes the given holds and no others.
CREATE OR REPLACE FUNCTION leasehold.lift_holds(p_id text, p_reasons text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  INSERT INTO operation_holds (operation_id, reason) SELECT p_id, unnest(holds_of(p_id)) ON CONFLICT DO NOTHING;
  DELETE FROM operation_holds h WHERE h.operation_id = p_id AND known_hold(h.reason) = ANY (p_reasons);
  PERFORM show_hold(p_id, p_at);
END $$;

-- show_hold sets tool_operations.hold to the operation's first hold in the order of hold_reasons.
-- Lifting a hold moves updated_at to p_at. Otherwise dispatchers would miss the operation, because each reads a lane only from
-- the updated_at that it has reached (order/lane.sql).
CREATE OR REPLACE FUNCTION leasehold.show_hold(p_id text, p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_hold text := (SELECT h.reason FROM operation_holds h WHERE h.operation_id = p_id AND h.starts_at = '-infinity'
                  ORDER BY array_position(holds_by_rank(), h.reason) LIMIT 1);
BEGIN
  UPDATE tool_operations o SET hold = v_hold, updated_at = coalesce(p_at, o.updated_at)
  WHERE o.operation_id = p_id AND o.status IS NOT DISTINCT FROM 'prepared' AND o.hold IS DISTINCT FROM v_hold;
END $$;

-- needs_approval reports whether an operation waits for an operator's approval, because of the hold that it shows. An expired
-- approval counts as none, so no sweep has to revoke it.
CREATE OR REPLACE FUNCTION leasehold.needs_approval(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN p.status = 'prepared' AND (coalesce(p.hold <> ALL (holds_without_approval()), false) OR coalesce(p.approved_until <= p_at, false));
END $$;
