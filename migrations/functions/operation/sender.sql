-- The sender's contract: what a resend and a proof of absence rely on, such as the class, the key and the addresses.
-- The first claim journals digests of it. p_sender has the members of rules.Sender, and is null for a
-- process that reports nothing. Such a process, and what it has sent, is not checked.

-- lacks_data_rule reports whether a sender would store or log a field that the rules in force protect.
CREATE OR REPLACE FUNCTION leasehold.lacks_data_rule(p_sender jsonb, p_rules jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (p_sender -> 'protects' @> (p_rules -> 'protected')) IS FALSE $$;

-- has_other_class reports whether a sender lacks the class that an operation was registered with.
CREATE OR REPLACE FUNCTION leasehold.has_other_class(p_sender jsonb, p_stored jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT (own -> 'class' <> p_stored -> 'class'
    OR (p_stored ? 'read_only' AND NOT own ? 'read_only' AND NOT (own ? 'trust_annotations' AND p_stored ? 'trust_annotations'))) IS TRUE
  FROM (SELECT p_sender -> 'capabilities') s(own)
$$;

-- compare_senders notes, for operations that a reconciler has locked, how far it can rely on their attempts.
-- If none was executed, the reconciler's contract replaces the first.
CREATE OR REPLACE FUNCTION leasehold.compare_senders(p_ids text[], p_senders jsonb) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_op     tool_operations;
  v_sender jsonb;
  v        operation_senders;
BEGIN
  FOR v_op IN SELECT * FROM tool_operations o WHERE o.operation_id = ANY (p_ids) LOOP
    v_sender := for_tool(p_senders, v_op.tool_name);
    SELECT * INTO v FROM operation_senders s WHERE s.operation_id = v_op.operation_id;
    IF NOT FOUND THEN
      SELECT j.operation_id, j.evidence ->> 'sender', j.evidence -> 'paths' INTO v.operation_id, v.contract, v.paths
      FROM operation_journal j WHERE j.operation_id = v_op.operation_id AND j.kind = 'claim';
      CONTINUE WHEN v.contract IS NULL;
    END IF;
    -- Leave the operation to a live reconciler that has the call's original paths, which avoids a manual review. The random
    -- delay keeps the caller from always taking the operation first.
    IF v.paths <> v_sender -> 'paths'
       AND EXISTS (SELECT FROM tool_reports(v_op.tool_name) r WHERE r.live AND r.role = 'reconciler' AND r.rules -> 'paths' = v.paths) THEN
      UPDATE tool_operations o SET next_attempt_at = clock_timestamp() + (0.1 + random()) * interval '1 second' WHERE o.operation_id = v_op.operation_id;
      CONTINUE;
    END IF;
    -- Up to protocol 4, a sender has only the contract, which covers call and query without their paths.
    v.differs := v.contract IS NOT NULL
      AND (coalesce(v.paths -> 'call' <> v_sender #> '{paths,call}', v.contract <> v_sender ->> 'contract')
           OR has_other_class(v_sender, v_op.capabilities) OR lost_sender_differs(v_op, v_sender)) IS TRUE
      -- Different settings do not matter if both senders declare the tool read-only.
      AND NOT (v_op.capabilities ? 'read_only' AND v.contract = 'read_only' AND v_sender ->> 'contract' = 'read_only');
    IF none_executed(v_op.operation_id) THEN
      v.contract := v_sender ->> 'contract';
      v.paths := v_sender -> 'paths';
      v.differs := false;
    END IF;
    v.query_differs := (v.paths -> 'query' <> v_sender #> '{paths,query}') IS TRUE;
    v.promises := v_sender -> 'capabilities';
    INSERT INTO operation_senders AS s SELECT (v).*
    ON CONFLICT (operation_id) DO UPDATE
    SET contract = v.contract, paths = v.paths, differs = v.differs, query_differs = v.query_differs, promises = v.promises WHERE s IS DISTINCT FROM v;
  END LOOP;
END $$;

-- query_differs reports whether the last reconciler may look for an operation elsewhere than where it was sent.
CREATE OR REPLACE FUNCTION leasehold.query_differs(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM operation_senders s WHERE s.operation_id = p_id AND (s.differs OR s.query_differs)); END $$;

-- last_promises returns the capabilities that p's last reconciler had, or else those stored with p. Callers apply the
-- stricter of the two.
CREATE OR REPLACE FUNCTION leasehold.last_promises(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN coalesce((SELECT s.promises FROM operation_senders s WHERE s.operation_id = p.operation_id), p.capabilities); END $$;

CREATE OR REPLACE FUNCTION leasehold.sender_differs(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM operation_senders s WHERE s.operation_id = p_id AND s.differs); END $$;

-- reliable_capabilities is what the last reconciler of p may rely on. One with another contract can only find the effect.
-- A job that the service has accepted can show its effect at any later time, so its absence is no proof.
CREATE OR REPLACE FUNCTION leasehold.reliable_capabilities(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT CASE WHEN sender_differs(p.operation_id)
    THEN p.capabilities - '{read_only,retention_ms,absence_is_proof,rejects_mismatch,key_checked_first}'::text[]
         || jsonb_build_object('class', CASE WHEN p.capabilities @> '{"query":true}' THEN 'operation_query' ELSE 'none' END)
    ELSE p.capabilities - CASE WHEN query_differs(p.operation_id) OR NOT last_promises(p) ? 'absence_is_proof' THEN 'absence_is_proof' ELSE '' END
                        - CASE WHEN seen_accepted(p.operation_id) THEN 'absence_is_proof' ELSE '' END
                        - CASE WHEN NOT last_promises(p) ? 'attempts' THEN 'attempts' ELSE '' END
                        - CASE WHEN NOT last_promises(p) ? 'key_checked_first' THEN 'key_checked_first' ELSE '' END END
$$;

-- lost_sender_differs reports whether a lost history may have sent p under another contract.
CREATE OR REPLACE FUNCTION leasehold.lost_sender_differs(p leasehold.tool_operations, p_sender jsonb) RETURNS boolean
LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT has_hold(p.operation_id, 'failover') AND (has_other_class(p_sender, p.capabilities) OR lost_path_differs(p.tool_name, p_sender, 'call')
    -- A shorter retention counts as a difference, because the hold's start was computed from the stored retention.
    OR capability_ms(p_sender -> 'capabilities', 'retention_ms') < capability_ms(p.capabilities, 'retention_ms'))
$$;

-- lost_path_differs reports whether a sender of the surviving history had another contract, or another path for
-- p_part, which is 'call' or 'query'.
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
