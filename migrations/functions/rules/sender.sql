-- A resend, or a query that finds nothing, can be trusted only if the tool's class, idempotency key settings and addresses are
-- those of the first send. These settings are the sender's contract, and the first claim journals their digests. p_sender has
-- the fields of rules.Sender. It is null for a process that reports nothing: that process and its calls are not checked.

-- compare_senders records in operation_senders whether a reconciler's settings differ from those with which the locked operations
-- p_ids were sent. If they differ, the reconciler must not resend the call, or conclude from an empty lookup that it had no
-- effect. If no attempt was executed, the reconciler's contract replaces the first sender's.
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
    -- If this reconciler has other URL paths, leave the operation to a live reconciler that has the call's original
    -- paths. That avoids a manual review. The delay is random, so that this reconciler does not always take the
    -- operation first.
    IF v.paths <> v_sender -> 'paths'
       AND EXISTS (SELECT FROM tool_reports(v_op.tool_name) r WHERE r.live AND r.role = 'reconciler' AND r.rules -> 'paths' = v.paths) THEN
      UPDATE tool_operations o SET next_attempt_at = clock_timestamp() + (0.1 + random()) * interval '1 second' WHERE o.operation_id = v_op.operation_id;
      CONTINUE;
    END IF;
    -- Older claims have no URL paths. For them, compare the contract digest, which covers the other settings.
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
