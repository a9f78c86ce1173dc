-- What the remote service last said about an unknown operation. These functions only read, and mask nothing.

-- latest_evidence returns a textfmt.LatestEvidence: the evidence of the last send that has an outcome, and of the last
-- query after that send. It also says whether the call was resent after that send.
CREATE OR REPLACE FUNCTION leasehold.latest_evidence(p_id text) RETURNS jsonb
LANGUAGE plpgsql STABLE STRICT SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_send operation_journal := last_send_entry(p_id);
BEGIN
  RETURN jsonb_strip_nulls(jsonb_build_object(
    'call', v_send.evidence,
    'resent', EXISTS (SELECT FROM operation_journal j WHERE j.operation_id = p_id AND j.revision > v_send.claim_revision AND j.kind = 'resend'),
    'query', (SELECT j.evidence FROM operation_journal j
              WHERE j.operation_id = p_id AND (j.revision, j.entry) > (coalesce(v_send.revision, 0), coalesce(v_send.entry, 0))
                AND j.kind = 'query' AND j.evidence ? 'asked'
              ORDER BY j.revision DESC, j.entry DESC LIMIT 1)));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.latest_evidence TO leasehold_operator, leasehold_auditor;
