-- The capability "attempts" limits how often a call is sent. Within that limit, a write is sent again after a query has proven
-- that it had no effect. Such an attempt counts against the limit, because it reached the tool. An attempt that was recorded as
-- not executed does not count. A read-only call fails once its errors reach the limit.

-- delivered_after counts the attempts after a revision that their senders did not record as unsent or unexecuted.
CREATE OR REPLACE FUNCTION leasehold.delivered_after(p_id text, p_revision bigint) RETURNS integer
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT count(*)::integer FROM operation_journal a
  WHERE a.operation_id = p_id AND a.revision > p_revision AND a.entry = 0 AND a.kind IN ('claim','resend')
    AND NOT EXISTS (
      SELECT FROM operation_journal e
      WHERE e.operation_id = p_id AND e.claim_revision = a.revision AND e.owner = a.owner
        AND e.kind IN ('result','query') AND e.trusted AND e.basis IN ('not_sent','not_executed'))
$$;

CREATE OR REPLACE FUNCTION leasehold.delivered_attempts(p_id text) RETURNS integer
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$ BEGIN RETURN delivered_after(p_id, 0); END $$;

-- has_no_effect reports whether each attempt was not executed, or came before a proof of absence.
CREATE OR REPLACE FUNCTION leasehold.has_no_effect(p_id text) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT delivered_after(p_id, coalesce(max(j.revision), 0)) = 0 AND NOT has_hold(p_id, 'failover')
  FROM operation_journal j WHERE j.operation_id = p_id AND j.kind = 'query' AND j.evidence @> '{"absence_proven":true}'
$$;

-- read_attempts returns a dbquery.Attempts.
CREATE OR REPLACE FUNCTION leasehold.read_attempts(p_id text)
RETURNS TABLE (delivered integer, errors integer, read_only boolean, in_outage boolean)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT delivered_attempts(p_id),
         (SELECT count(DISTINCT j.claim_revision)::integer FROM operation_journal j
          WHERE j.operation_id = p_id AND j.trusted AND j.message IS NULL AND j.evidence ->> 'ended' IN ('error','bad_result','bug')),
         reliable_capabilities(o) @> '{"read_only":true}', in_outage(o)
  FROM tool_operations o WHERE o.operation_id = p_id
$$;
GRANT EXECUTE ON FUNCTION leasehold.read_attempts TO leasehold_dispatcher, leasehold_reconciler;

-- record_absence journals that a query has proven the operation to have no effect, and returns true. If it does not
-- accept the proof, it journals nothing and returns false. The caller must be the reconciler that has reserved the
-- operation. Its query began after p_asked. A query that began while an attempt could still take effect proves nothing.
-- The entry has no basis, so that last_basis still says how the last attempt ended.
CREATE OR REPLACE FUNCTION leasehold.record_absence(p_id text, p_owner text, p_revision bigint, p_asked timestamptz, p_evidence jsonb)
RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET lock_timeout = '2s' AS $$
DECLARE
  v_op tool_operations := lock_operation(p_id, false);
  v_at timestamptz := clock_timestamp();
BEGIN
  IF (v_op.status = 'unknown' AND v_op.reconcile_owner = p_owner AND v_op.revision = p_revision AND v_op.reconcile_until > v_at
      AND p_asked <= v_at AND absence_is_proven(v_op, p_asked)) IS NOT TRUE THEN
    RETURN false;
  END IF;
  INSERT INTO operation_journal (operation_id, revision, entry, kind, from_status, to_status, owner, claim_revision, trusted, evidence, created_at)
  SELECT p_id, p_revision, nextval('operation_evidence_seq'), 'query', 'unknown', 'unknown', p_owner, p_revision, true,
         p_evidence || '{"absence_proven":true}', v_at
  WHERE NOT has_absence_proof(v_op);
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_absence TO leasehold_reconciler;

-- has_absence_proof reports whether record_absence has accepted a proof at p's current revision, from the reconciler
-- that has reserved p. A resend raises the revision, so each proof allows only one resend.
CREATE OR REPLACE FUNCTION leasehold.has_absence_proof(p leasehold.tool_operations) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT EXISTS (SELECT FROM operation_journal j
                 WHERE j.operation_id = p.operation_id AND j.revision = p.revision AND j.kind = 'query'
                   AND j.owner = p.reconcile_owner AND j.evidence @> '{"absence_proven":true}')
$$;

-- may_resend_absent reports whether capabilities.attempts allows a resend of p.
CREATE OR REPLACE FUNCTION leasehold.may_resend_absent(p leasehold.tool_operations, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN has_absence_proof(p) AND absence_is_proven(p, p_at)
     AND delivered_attempts(p.operation_id) < coalesce((reliable_capabilities(p) ->> 'attempts')::integer, 0)
     AND last_basis(p.operation_id) <> 'rejected';
END $$;
