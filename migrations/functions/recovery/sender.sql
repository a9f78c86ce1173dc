-- An idempotency key prevents a duplicate only if the call is resent as it was first sent. These functions detect that a tool's
-- settings have changed since the loss, so that a call of the lost history may have been sent differently. They also decide
-- whether the rejection of such a resend says anything about the lost send.

-- lost_sender_differs reports whether sending p now could duplicate a send in the lost history, because the tool's settings
-- have changed: its class, how the idempotency key is sent, or its address. p_sender has the calling process's settings for the
-- tool (rules/sender.sql). The result is false unless p has the hold 'failover'.
CREATE OR REPLACE FUNCTION leasehold.lost_sender_differs(p leasehold.tool_operations, p_sender jsonb) RETURNS boolean
LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT has_hold(p.operation_id, 'failover') AND (has_other_class(p_sender, p.capabilities) OR lost_path_differs(p.tool_name, p_sender, 'call')
    -- A shorter retention of idempotency keys also counts, because the hold's start was computed from p's stored retention.
    OR capability_ms(p_sender -> 'capabilities', 'retention_ms') < capability_ms(p.capabilities, 'retention_ms'))
$$;

-- lost_path_differs reports whether p_sender's settings for p_tool differ from any that a process had reported before
-- the loss. It compares the sender's contract (rules/sender.sql), and the URL path for p_part, which is 'call' or
-- 'query'.
CREATE OR REPLACE FUNCTION leasehold.lost_path_differs(p_tool text, p_sender jsonb, p_part text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT EXISTS (SELECT FROM lost_history l WHERE for_tool(l.senders, p_tool) <> jsonb_build_array(p_sender -> 'contract')
    OR EXISTS (SELECT FROM jsonb_array_elements(for_tool(l.paths, p_tool)) AS x(paths) WHERE x.paths -> p_part <> p_sender #> ARRAY['paths', p_part]))
$$;

-- hold_start returns when the hold h of operation p starts, for the sender that p_senders describes. The hold 'failover' may be
-- deferred until p's idempotency key expires. It starts at once instead if the lost history may have sent p with other settings.
CREATE OR REPLACE FUNCTION leasehold.hold_start(h leasehold.operation_holds, p leasehold.tool_operations, p_senders jsonb) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT CASE WHEN lost_sender_differs(p, for_tool(p_senders, p.tool_name)) THEN '-infinity' ELSE h.starts_at END $$;

-- may_have_lost_send reports whether the lost history may have sent p without an operator, in addition to p's journaled attempts.
CREATE OR REPLACE FUNCTION leasehold.may_have_lost_send(p leasehold.tool_operations) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (NOT may_duplicate(p.capabilities) OR p.capabilities ? 'attempts') AND has_hold(p.operation_id, 'failover');
END $$;

-- covers_lost_send reports whether a rejection of p proves that no send of the lost history took effect. A service can reject a
-- request before it looks up the key, for example because of an expired credential. So the request must date from after the
-- loss, and the service must have looked up its key while it still knew the lost one. p_replayed says that the service has
-- marked the rejection as a stored response.
CREATE OR REPLACE FUNCTION leasehold.covers_lost_send(
  p leasehold.tool_operations, p_replayed boolean, p_granted_at timestamptz, p_recorded_at timestamptz
) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ((p_replayed OR reliable_capabilities(p) @> '{"key_checked_first":true}')
    AND p_granted_at > upper(lost_period()) AND lost_key_expiry(p) > p_recorded_at) IS TRUE;
END $$;
