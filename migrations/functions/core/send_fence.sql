-- The send fence: the one check that lets a request leave. start_claims calls it for a first send,
-- and grant_request for a resend. A compensation's calls are operations like any other.
--
-- The caller locks the operation first, and reads the operation, its run and the clock in a later statement. The
-- reconciler chooses its action with tools.Converge, but the fence can still refuse a resend.

-- send_fence returns null if p may be sent between p_at and p_until. Otherwise it returns the first reason that applies.
-- p_run_live is whether both run_may_send and run_wants are true for p's run. p_held_from is the earliest start of p's rows in
-- operation_holds. p_required has the rules in force. The function reads no table itself, so that it is inlined.
CREATE OR REPLACE FUNCTION leasehold.send_fence(
  p leasehold.tool_operations, p_run_live boolean, p_held_from timestamptz, p_required jsonb, p_at timestamptz, p_until timestamptz
) RETURNS text
LANGUAGE sql STABLE AS $$
  SELECT CASE
    WHEN p.status NOT IN ('prepared','unknown') THEN 'it is being sent, or is final'
    WHEN p.hold IS NOT NULL OR p_held_from <= p_until THEN 'it is held'
    WHEN p_run_live IS NOT TRUE AND (p.status = 'prepared' OR NOT leasehold.outlives_run(p))
      THEN 'the run is not live: a query or an operator must resolve the operation'
    WHEN p.status = 'prepared' AND p.approved_until <= p_at THEN 'its approval has expired'
    WHEN p.status = 'prepared' AND leasehold.lacks_rules(p.capabilities, p_required, false) THEN 'it lacks a rule that is in force'
    WHEN leasehold.is_resumable(p.capabilities) AND leasehold.lost_sends_end(p, NULL) > p_at THEN 'an attempt of the lost history may still be running'
    -- A first send. Pauses need no check here, because lock_next_calls picks no call of a paused tool.
    WHEN p.status = 'prepared' THEN NULL

    WHEN leasehold.resend_from(p) > p_at AND NOT p.capabilities @> '{"read_only":true}' THEN 'an earlier sender may still be alive'
    WHEN leasehold.called_back(p.operation_id, 'succeeded') THEN 'a callback has reported its success'
    WHEN leasehold.is_resumable(p.capabilities) AND leasehold.seen_succeeded(p.operation_id) THEN 'another attempt could spoil its finished work'
    WHEN leasehold.is_resumable(p.capabilities) AND leasehold.stop_of(p.operation_id) IS NOT NULL THEN 'an operator has stopped it'
    WHEN leasehold.is_paused(p, p_at) THEN 'the tool is paused'
    WHEN p.settled_at IS NOT NULL THEN 'an operator has settled it'
    WHEN leasehold.missed_guard(p, p_required) IS NOT NULL THEN 'it would skip a rule that is newer than the call'
    WHEN leasehold.is_resumable(p.capabilities) AND leasehold.keeps_crashing(p) THEN 'its attempts keep ending their process'
    WHEN leasehold.none_executed(p.operation_id) THEN NULL
    WHEN leasehold.last_basis(p.operation_id) = 'key_conflict' THEN 'the key is in use for another intent'
    -- An operator has authorized this resend, and accepted that it may duplicate the effect.
    WHEN leasehold.resend_authorized(p.operation_id, p.revision) THEN NULL
    WHEN leasehold.sender_differs(p.operation_id) THEN 'it was sent with other settings'
    WHEN leasehold.may_resend_absent(p, p_at) OR leasehold.repeats_without_key(p) THEN NULL
    WHEN leasehold.may_duplicate(p.capabilities) THEN 'the tool cannot recognise a repeated request'
    WHEN NOT leasehold.deduplicates_at(p, p_until) THEN 'the tool may have forgotten the key'
  END
$$;

-- awaited_decision returns why send_fence refuses every resend of an unknown operation until an operator decides, or null.
-- Reconcilers do not know these reasons.
CREATE OR REPLACE FUNCTION leasehold.awaited_decision(p leasehold.tool_operations) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN coalesce(missed_guard(p, required_of(p.tool_name)), CASE WHEN is_resumable(p.capabilities) AND keeps_crashing(p) THEN
    'its attempts keep ending their process, as a lack of memory would: fix that and resend it, or remove its work and mark it failed' END);
END $$;

-- missed_guard returns why a resend is refused, or null. It refuses if no attempt had an effect, and the tool has since been
-- given approval or once_within. Those rules are checked only while an operation is prepared, so the resend would bypass them.
-- An operator must then decide, unless the rule is removed.
CREATE OR REPLACE FUNCTION leasehold.missed_guard(p leasehold.tool_operations, p_required jsonb) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  -- An operator's authorization skips once_within for one resend only, because another task can make the same call at any time.
  IF skips_once_within(p, p_required) AND resend_authorized(p.operation_id, p.revision) IS NOT TRUE THEN
    RETURN 'it has had no effect, and its tool has since got once_within, which a resend would skip. Another task may have made '
           'the same call, or may make it later: mark this one failed, or resend it and accept a duplicate';
  END IF;
  -- An operator's authorization of any resend counts as the approval.
  IF p_required ? 'approval' AND p.approved_until IS NULL AND NOT p.capabilities ? 'approval' AND has_no_effect(p.operation_id)
     AND NOT EXISTS (SELECT FROM operation_journal j WHERE j.operation_id = p.operation_id AND j.kind = 'authorize') THEN
    RETURN 'it has had no effect, and its tool has since got approval: resend it to approve it, or mark it failed';
  END IF;
  RETURN NULL;
END $$;

-- skips_once_within reports whether resending p would bypass once_within: the tool got that rule after p was first sent, and no
-- attempt of p has had an effect yet.
CREATE OR REPLACE FUNCTION leasehold.skips_once_within(p leasehold.tool_operations, p_required jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (p_required ? 'once_within_ms') IS TRUE AND NOT p.capabilities ?| '{once_within_ms,read_only}' AND has_no_effect(p.operation_id);
END $$;

CREATE OR REPLACE FUNCTION leasehold.run_may_send(p_run leasehold.agent_runs, p_at timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS
$$ SELECT p_run.status IN ('pending','running') AND (p_run.deadline IS NULL OR p_run.deadline > p_at) $$;

-- outlives_run reports whether the tool or an operator wants a resend even after the run has ended.
CREATE OR REPLACE FUNCTION leasehold.outlives_run(p leasehold.tool_operations) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT p.capabilities @> '{"on_cancel":"complete"}' OR resend_authorized(p.operation_id, p.revision) IS NOT NULL $$;

-- run_wants reports whether p_run is live and still needs its operation p. It does not need a resumable call that it has
-- cancelled (stop.sql), nor an agent's call that an interrupt has stopped (events/interrupt.sql). PostgreSQL inlines this function.
CREATE OR REPLACE FUNCTION leasehold.run_wants(p_run leasehold.agent_runs, p leasehold.tool_operations) RETURNS boolean
LANGUAGE sql STABLE AS
$$ SELECT p_run.status IN ('pending','running') AND CASE
     WHEN p_run.workflow = 'agent' THEN NOT leasehold.is_interrupted(p)
     WHEN leasehold.is_resumable(p.capabilities) THEN NOT leasehold.is_unwanted(p.operation_id)
     ELSE true END $$;

-- resend_authorized returns null unless an operator has authorised a resend at this revision. Otherwise it returns whether the
-- operator accepted a duplicate effect. Four things end an authorisation:
--   - a grant, which increments the revision;
--   - a hold that is journaled later, because the lost history may already have made that resend;
--   - a later stop of the call;
--   - a later cancellation of the run.
CREATE OR REPLACE FUNCTION leasehold.resend_authorized(p_id text, p_revision bigint) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT (a.evidence ->> 'accept_duplicate')::boolean FROM (
    SELECT j.evidence, j.created_at FROM operation_journal j
    WHERE j.operation_id = p_id AND j.revision = p_revision AND j.entry > 0 AND j.kind IN ('authorize','hold','stop')
    ORDER BY j.entry DESC LIMIT 1) a
  WHERE (SELECT r.status = 'cancelled' AND r.finished_at > a.created_at
         FROM agent_runs r WHERE r.run_id = (SELECT o.run_id FROM tool_operations o WHERE o.operation_id = p_id)) IS NOT TRUE
$$;
