-- How far a reconciler can rely on earlier attempts, if another process made them with other settings.
-- compare_senders (rules/sender.sql) stores the differences when the reconciler reserves the operation.

-- query_differs reports whether the last reconciler may look for an operation elsewhere than where it was sent.
CREATE OR REPLACE FUNCTION leasehold.query_differs(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM operation_senders s WHERE s.operation_id = p_id AND (s.differs OR s.query_differs)); END $$;

-- last_promises returns the capabilities that p's last reconciler declared for the tool, or p.capabilities if none are recorded.
-- Callers compare the result with p.capabilities, and use the stricter value.
CREATE OR REPLACE FUNCTION leasehold.last_promises(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN coalesce((SELECT s.promises FROM operation_senders s WHERE s.operation_id = p.operation_id), p.capabilities); END $$;

CREATE OR REPLACE FUNCTION leasehold.sender_differs(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS
$$ BEGIN RETURN EXISTS (SELECT FROM operation_senders s WHERE s.operation_id = p_id AND s.differs); END $$;

-- reliable_capabilities returns the capabilities that p's last reconciler may rely on. If the reconciler's settings
-- differ from those that p was sent with, it may still query for the effect. But it may not rely on deduplication,
-- read_only or absence_is_proof. absence_is_proof is also dropped once the service has accepted the request as a
-- background job, whose effect can appear at any later time.
--
-- repeatable is dropped once a cancellation was requested, which a resend must not overtake, and while a resumable call of a lost
-- history may still run. If the service cannot recognise a resend, it is also dropped after a loss of commits, and once the
-- service has begun a job that no window bounds.
CREATE OR REPLACE FUNCTION leasehold.reliable_capabilities(p leasehold.tool_operations) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT CASE WHEN sender_differs(p.operation_id)
    THEN p.capabilities - '{read_only,retention_ms,absence_is_proof,rejects_mismatch,key_checked_first,repeatable}'::text[]
         || jsonb_build_object('class', CASE WHEN p.capabilities @> '{"query":true}' THEN 'operation_query' ELSE 'none' END)
    ELSE p.capabilities - CASE WHEN query_differs(p.operation_id) OR NOT last_promises(p) ? 'absence_is_proof' THEN 'absence_is_proof' ELSE '' END
                        - CASE WHEN seen_accepted(p.operation_id) THEN 'absence_is_proof' ELSE '' END
                        - CASE WHEN NOT last_promises(p) ? 'attempts' THEN 'attempts' ELSE '' END
                        - CASE WHEN NOT last_promises(p) ? 'key_checked_first' THEN 'key_checked_first' ELSE '' END
                        - CASE WHEN p.capabilities ? 'repeatable' AND (
                            NOT last_promises(p) ? 'repeatable' OR cancel_requested(p.operation_id)
                            OR (is_resumable(p.capabilities) AND lost_sends_end(p, NULL) > now())
                            OR (may_duplicate(p.capabilities) AND (has_hold(p.operation_id, 'failover') OR EXISTS (
                              SELECT FROM operation_journal j WHERE j.operation_id = p.operation_id AND j.trusted AND j.basis = 'in_progress'))))
                          THEN 'repeatable' ELSE '' END END
$$;
