-- The sender's contract: what a resend and a proof of absence rely on, such as the class, the key and the hosts.
-- The first claim journals a digest of it. p_sender has the members of rules.Sender, and is null for a
-- process that reports nothing. Such a process, and what it has sent, is not checked.

-- lacks_data_rule reports whether a sender would store or log a field that the rules in force protect.
CREATE OR REPLACE FUNCTION leasehold.lacks_data_rule(p_sender jsonb, p_rules jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (p_sender -> 'protects' @> (p_rules -> 'protected')) IS FALSE $$;

-- promises_less reports whether a sender's capabilities allow less than those that an operation was registered with.
CREATE OR REPLACE FUNCTION leasehold.promises_less(p_sender jsonb, p_stored jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT own IS NOT NULL AND (
    own -> 'class' <> p_stored -> 'class'
    OR (p_stored ? 'read_only' AND NOT own ? 'read_only' AND NOT (own ? 'trust_annotations' AND p_stored ? 'trust_annotations'))
    OR (p_stored ? 'absence_is_proof' AND NOT own ? 'absence_is_proof')
    OR (p_stored ? 'key_checked_first' AND NOT own ? 'key_checked_first')
    OR coalesce(own -> 'retention_ms', '0') < coalesce(p_stored -> 'retention_ms', '0')
    OR coalesce(own -> 'settle_ms', '0') > coalesce(p_stored -> 'settle_ms', '0')
    OR own -> 'max_request_ms' > p_stored -> 'max_request_ms') IS TRUE
  FROM (SELECT p_sender -> 'capabilities') s(own)
$$;

-- compare_senders notes, for operations that a reconciler has locked, whether it can rely on their attempts.
-- If none was executed, the reconciler's contract replaces the first.
CREATE OR REPLACE FUNCTION leasehold.compare_senders(p_ids text[], p_senders jsonb) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op       tool_operations;
  v_sender   jsonb;
  v_contract text;
  v_differs  boolean;
BEGIN
  FOR v_op IN SELECT * FROM tool_operations o WHERE o.operation_id = ANY (p_ids) LOOP
    v_sender := for_tool(p_senders, v_op.tool_name);
    SELECT s.contract INTO v_contract FROM operation_senders s WHERE s.operation_id = v_op.operation_id;
    IF NOT FOUND THEN
      SELECT j.evidence ->> 'sender' INTO v_contract FROM operation_journal j WHERE j.operation_id = v_op.operation_id AND j.kind = 'claim';
      CONTINUE WHEN v_contract IS NULL;
    END IF;
    v_differs := v_contract IS NOT NULL
      AND (v_contract <> v_sender ->> 'contract' OR promises_less(v_sender, v_op.capabilities) OR lost_sender_differs(v_op, v_sender)) IS TRUE
      -- Two senders that agree on a read may repeat it anywhere.
      AND NOT (v_op.capabilities ? 'read_only' AND v_contract = 'read_only' AND v_sender ->> 'contract' = 'read_only');
    IF none_executed(v_op.operation_id) THEN
      v_contract := v_sender ->> 'contract';
      v_differs := false;
    END IF;
    INSERT INTO operation_senders AS s VALUES (v_op.operation_id, v_contract, v_differs)
    ON CONFLICT (operation_id) DO UPDATE SET contract = v_contract, differs = v_differs
    WHERE (s.contract, s.differs) IS DISTINCT FROM (v_contract, v_differs);
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION leasehold.sender_differs(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM operation_senders s WHERE s.operation_id = p_id AND s.differs); END $$;

-- reliable_capabilities is what the last reconciler of p may rely on. One with another contract can only find the effect.
CREATE OR REPLACE FUNCTION leasehold.reliable_capabilities(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT CASE WHEN sender_differs(p.operation_id)
    THEN p.capabilities - '{read_only,retention_ms,absence_is_proof,rejects_mismatch,key_checked_first}'::text[]
         || jsonb_build_object('class', CASE WHEN p.capabilities @> '{"query":true}' THEN 'operation_query' ELSE 'none' END)
    ELSE p.capabilities END
$$;

-- lost_sender_differs reports whether a lost history may have sent p under another contract.
CREATE OR REPLACE FUNCTION leasehold.lost_sender_differs(p leasehold.tool_operations, p_sender jsonb) RETURNS boolean
LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT has_hold(p.operation_id, 'failover') AND (promises_less(p_sender, p.capabilities)
    OR EXISTS (SELECT FROM lost_history l WHERE for_tool(l.senders, p.tool_name) <> jsonb_build_array(p_sender -> 'contract')))
$$;

-- hold_start is when a hold starts for a sender. One that waits for the key to expire starts at once if the key may be another.
CREATE OR REPLACE FUNCTION leasehold.hold_start(h leasehold.operation_holds, p leasehold.tool_operations, p_senders jsonb) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT CASE WHEN lost_sender_differs(p, for_tool(p_senders, p.tool_name)) THEN '-infinity' ELSE h.starts_at END $$;
