-- Results that arrive after their claim has ended. They are kept as evidence, and never discarded.

-- store_evidence stores results whose claim has ended, and changes no status. A result is trusted only if its claim is
-- journaled and its request digest matches the operation's. A trusted final result makes an unknown operation in
-- p_locked due for reconciliation at once. If such a result conflicts with the operation's final status, it is stored
-- as a contradiction.
CREATE OR REPLACE FUNCTION leasehold.store_evidence(p_results leasehold.operation_result[], p_locked text[], p_at timestamptz) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
BEGIN
  INSERT INTO operation_journal (operation_id, revision, entry, kind, from_status, to_status, owner, claim_revision,
                                 basis, trusted, remote_id, result, evidence, call_id, created_at)
  SELECT q.operation_id, coalesce(o.revision, q.revision, 0), nextval('operation_evidence_seq'),
         CASE WHEN t.trusted AND o.status IN ('succeeded','failed_final') AND q.status IN ('succeeded','failed_final')
                   AND o.status <> q.status
              THEN 'contradiction' ELSE 'evidence' END,
         o.status, q.status, q.owner, q.revision,
         -- A late "not sent" proves nothing, because another process may have sent since.
         CASE WHEN q.basis IN ('not_sent','not_executed') THEN 'unknown' ELSE q.basis END,
         t.trusted, q.remote_id, q.result, q.evidence, q.call_id, p_at
  FROM unnest(p_results) q
  -- The operation and its journal may have been archived.
  LEFT JOIN LATERAL find_operation(q.operation_id) o ON true
  CROSS JOIN LATERAL (
    SELECT o.request_digest IS NOT DISTINCT FROM q.digest AND EXISTS (
      SELECT FROM operation_events(q.operation_id) c
      WHERE c.revision = q.revision AND c.entry = 0
        AND c.kind IN ('claim','resend','ask_cancel') AND c.owner = q.owner)
      -- A later attempt of a resumable call may be rewriting what this one has finished or removed.
      AND NOT (is_resumable(o.capabilities) AND EXISTS (
        SELECT FROM operation_events(q.operation_id) c WHERE c.revision > q.revision AND c.entry = 0 AND c.kind = 'resend')) AS trusted
  ) t
  WHERE NOT EXISTS (SELECT FROM operation_events(q.operation_id) d WHERE d.entry > 0 AND d.call_id = q.call_id);

  UPDATE tool_operations o SET next_attempt_at = p_at
  FROM unnest(p_results) q
  WHERE o.operation_id = ANY (ARRAY[q.operation_id]) AND o.operation_id = ANY (p_locked)
    AND q.status IN ('succeeded','failed_final') AND o.status = 'unknown'
    AND (o.next_attempt_at IS NULL OR o.next_attempt_at > p_at)
    AND EXISTS (SELECT FROM operation_journal d
                WHERE d.operation_id = q.operation_id AND d.entry > 0 AND d.trusted AND d.to_status = q.status OFFSET 0);
END $$;

-- keep_late_results stores as evidence those of p_results that were refused because their claim has ended or their operation is
-- missing. It also keeps a resend's success that must wait for an earlier attempt (success_from). A later round concludes from it.
CREATE OR REPLACE FUNCTION leasehold.keep_late_results(p_results leasehold.operation_result[], p_outcomes text[], p_locked text[], p_at timestamptz)
RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  IF p_outcomes && '{claim_lost,missing,not_allowed}' THEN
    PERFORM store_evidence(ARRAY(
      SELECT r FROM unnest(p_results) r
      WHERE p_outcomes[r.item] IN ('claim_lost','missing')
         OR (p_outcomes[r.item] = 'not_allowed' AND r.status = 'succeeded' AND r.resolved_by = 'retry' AND NOT cancel_requested(r.operation_id))
    ), p_locked, p_at);
  END IF;
END $$;

-- record_evidence stores results even if the gate is closed or the operation is not in this
-- database.
CREATE OR REPLACE FUNCTION leasehold.record_evidence(
  p_id text[], p_owner text[], p_revision bigint[], p_call uuid[], p_digest text[], p_status text[],
  p_remote_id text[], p_result jsonb[], p_basis text[], p_evidence jsonb[]
) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  PERFORM commit_durably();  -- the caller discards its copy after this call
  PERFORM store_evidence(operation_results(p_id, p_owner, p_revision, p_call, p_digest, p_status, p_remote_id, p_result, p_basis,
                                           p_evidence, NULL, NULL, NULL), lock_operations(p_id, 0), clock_timestamp());
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_evidence TO leasehold_dispatcher, leasehold_reconciler;
