-- Facts about one operation that several features need. These functions only read.

-- had_turn reports whether once_within has let an operation through, so that it may have been sent. operation_intents.turn
-- numbers the operations of one intent that were let through.
CREATE OR REPLACE FUNCTION leasehold.had_turn(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET enable_seqscan = off AS $$
BEGIN
  RETURN coalesce((SELECT i.turn > 0 FROM operation_intents i WHERE i.operation_id = p_id), false);
END $$;

-- may_have_effect reports whether an operation has an effect, or may get one. A prepared operation counts, because it
-- may still be sent. A call that once_within has never let through counts whatever its status, because an earlier call
-- with the same intent stands in for it.
CREATE OR REPLACE FUNCTION leasehold.may_have_effect(p_id text, p_status text, p_capabilities jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p_status NOT IN ('failed_final','cancelled') AND NOT p_capabilities @> '{"read_only":true}')
      OR (p_capabilities ? 'once_within_ms' AND NOT had_turn(p_id));
END $$;

-- was_denied reports whether an operator has denied an operation.
CREATE OR REPLACE FUNCTION leasehold.was_denied(p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (SELECT FROM operation_events(p_id) j WHERE j.kind = 'cancel' AND j.evidence ? 'actor' AND NOT j.evidence ? 'amended_version');
END $$;

-- last_send_entry returns the newest journal entry with the outcome of a send. It skips the entries of a reconciler's rounds
-- that sent nothing, which it recognizes by the JSON member "reason" in their evidence.
CREATE OR REPLACE FUNCTION leasehold.last_send_entry(p_id text) RETURNS leasehold.operation_journal
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT j FROM operation_journal j
          WHERE j.operation_id = p_id AND j.trusted AND j.message IS NULL AND j.evidence ?| '{detail,answer,error_text,error,status}'
            AND NOT j.evidence ? 'reason'
          ORDER BY j.revision DESC, j.entry DESC LIMIT 1);
END $$;

-- turn_succeeded_at returns when the operation of a row of operation_intents had its effect, or null.
CREATE OR REPLACE FUNCTION leasehold.turn_succeeded_at(p leasehold.operation_intents) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(p.succeeded_at, (SELECT o.updated_at FROM find_operation(p.operation_id) o WHERE o.status = 'succeeded'));
END $$;
