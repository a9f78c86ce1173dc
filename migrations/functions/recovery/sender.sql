-- A lost history may have sent a call with other settings than the senders have now. A key then does not protect a resend.

-- lost_sender_differs reports whether the lost history may have sent p with another class, key or address than p_sender
-- has.
CREATE OR REPLACE FUNCTION leasehold.lost_sender_differs(p leasehold.tool_operations, p_sender jsonb) RETURNS boolean
LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT has_hold(p.operation_id, 'failover') AND (has_other_class(p_sender, p.capabilities) OR lost_path_differs(p.tool_name, p_sender, 'call')
    -- A shorter retention counts as a difference, because the hold's start was computed from the stored retention.
    OR capability_ms(p_sender -> 'capabilities', 'retention_ms') < capability_ms(p.capabilities, 'retention_ms'))
$$;

-- lost_path_differs reports whether a sender that was reported before the loss had another contract (rules/sender.sql) than
-- p_sender, or another URL path for p_part, which is 'call' or 'query'.
CREATE OR REPLACE FUNCTION leasehold.lost_path_differs(p_tool text, p_sender jsonb, p_part text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT EXISTS (SELECT FROM lost_history l WHERE for_tool(l.senders, p_tool) <> jsonb_build_array(p_sender -> 'contract')
    OR EXISTS (SELECT FROM jsonb_array_elements(for_tool(l.paths, p_tool)) AS x(paths) WHERE x.paths -> p_part <> p_sender #> ARRAY['paths', p_part]))
$$;

-- hold_start returns when hold h starts for the calling sender. A hold that is deferred until the idempotency key expires
-- starts at once if the lost history may have used different settings.
CREATE OR REPLACE FUNCTION leasehold.hold_start(h leasehold.operation_holds, p leasehold.tool_operations, p_senders jsonb) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT CASE WHEN lost_sender_differs(p, for_tool(p_senders, p.tool_name)) THEN '-infinity' ELSE h.starts_at END $$;
