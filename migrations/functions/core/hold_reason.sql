-- The reasons for which an operation waits. A new reason needs a row here and one in internal/vocab, and a test compares the two.
-- Its feature adds it with add_hold and lifts it with lift_holds (hold.sql).

-- hold_reasons lists the reasons by rank: an operation shows the first one that it has. 'repeat' comes first, because it may end the
-- operation without an operator.
--   needs_approval      the operation is in the inbox while it shows this hold, and an approval lifts the hold
--   survives_amendment  the operation that replaces it gets the hold too. Other holds are decided again for the new request.
CREATE OR REPLACE FUNCTION leasehold.hold_reasons() RETURNS TABLE (reason text, needs_approval boolean, survives_amendment boolean)
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  VALUES
    ('repeat',    false, false),  -- another call has its intent (once_within), until decide_repeat lifts the hold
    ('failover',  true,  false),  -- a lost history may have sent it, until an operator answers or releases it
    ('approval',  true,  true),   -- its tool or step requires approval
    ('intent',    true,  false),  -- its task has another open operation with the same intent
    ('rule',      false, false),  -- its request lacks a key that the rules need, or fits no schema, until lift_rule_holds
    ('unwanted',  false, true),   -- its agent was interrupted, or it follows a failed write; never lifted, for the agent cancels it
    ('lookup',    false, false),  -- after a loss of commits, a query must first look for its effect (record_lookup)
    ('withdrawn', false, false)   -- it has the hold 'failover', and its run no longer wants it; never lifted
$$;

-- holds_by_rank and holds_without_approval are immutable and have no arguments, so a statement evaluates them once, when it is planned.
CREATE OR REPLACE FUNCTION leasehold.holds_by_rank() RETURNS text[]
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT array_agg(r.reason ORDER BY r.ordinality) FROM hold_reasons() WITH ORDINALITY r $$;

-- holds_without_approval lists the reasons that need no approval. Any other stored hold needs one (see known_hold).
CREATE OR REPLACE FUNCTION leasehold.holds_without_approval() RETURNS text[]
LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT array_agg(r.reason) FROM hold_reasons() r WHERE NOT r.needs_approval $$;
GRANT EXECUTE ON FUNCTION leasehold.holds_without_approval TO leasehold_operator, leasehold_auditor;

-- known_hold returns the reason that a stored hold stands for. Older rows have any name that a workflow
-- has given, and each such name means 'approval'.
CREATE OR REPLACE FUNCTION leasehold.known_hold(p_hold text) RETURNS text
LANGUAGE plpgsql IMMUTABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN CASE WHEN p_hold = ANY (holds_by_rank()) THEN p_hold ELSE 'approval' END;
END $$;

-- holds_after_amendment lists the holds that p passes on to the operation that replaces it. An approval covers one request, so
-- if p was approved, its replacement waits for its own approval.
CREATE OR REPLACE FUNCTION leasehold.holds_after_amendment(p leasehold.tool_operations) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_holds text[] := ARRAY(
    SELECT r.reason FROM hold_reasons() r
    WHERE r.survives_amendment AND (has_hold(p.operation_id, r.reason) OR (r.reason = 'approval' AND p.approved_until IS NOT NULL)));
BEGIN
  -- An unwanted call is never sent, so no operator should be asked about it.
  RETURN CASE WHEN 'unwanted' = ANY (v_holds) THEN '{unwanted}' ELSE v_holds END;
END $$;
