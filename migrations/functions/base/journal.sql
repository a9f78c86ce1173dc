-- What the entries of a run's journal mean. These functions only read.

-- entry_action names what a journal entry does. That is its kind, except for two actions that the
-- released journal formats store as another kind with a reserved step id.
CREATE OR REPLACE FUNCTION leasehold.entry_action(p_kind text, p_step text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN p_kind = 'complete' AND p_step = 'continue-as-new' THEN 'continue'
              WHEN p_kind = 'checkpoint' AND p_step = 'repeated' THEN 'repeated_checkpoint'
              ELSE p_kind END
$$;

-- event_action names what an entry of kind 'event' does: receive an event, send a signal, adopt or start a child, or cancel a step.
-- It is null for any other event, which is only journaled.
CREATE OR REPLACE FUNCTION leasehold.event_action(p_payload jsonb) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN p_payload ? 'received' THEN 'receive' WHEN p_payload -> 'child' ? 'adopt' THEN 'adopt'
              WHEN p_payload ? 'child' THEN 'start' WHEN p_payload ? 'cancel' THEN 'cancel'
              WHEN p_payload ? 'send' THEN 'send' END
$$;

-- last_entry returns the kind of a run's newest journal entry, ignoring repeated checkpoints. It returns the payload
-- only for a park or a retry. Without ROWS 1, a query that lists runs would be planned for 1,000 rows per run, and
-- spend a second on JIT compilation.
CREATE OR REPLACE FUNCTION leasehold.last_entry(p_run uuid) RETURNS TABLE (kind text, payload jsonb)
LANGUAGE sql STABLE STRICT ROWS 1 SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET enable_seqscan = off AS $$
  SELECT j.kind, CASE WHEN j.kind IN ('park','retry') THEN j.payload END FROM run_journal j
  WHERE j.run_id = p_run AND entry_action(j.kind, j.step_id) <> 'repeated_checkpoint'
  ORDER BY j.revision DESC LIMIT 1
$$;
GRANT EXECUTE ON FUNCTION leasehold.last_entry TO leasehold_operator, leasehold_auditor;

-- has_continued reports whether a run in the live tables has continued as new.
CREATE OR REPLACE FUNCTION leasehold.has_continued(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT entry_action(j.kind, j.step_id) FROM run_journal j WHERE j.run_id = p_run ORDER BY j.revision DESC LIMIT 1)
    IS NOT DISTINCT FROM 'continue';
END $$;

-- entry_role says what a journal entry is: a user's 'message', a model's 'request' or 'reply', a 'backoff', or '' for any other.
CREATE OR REPLACE FUNCTION leasehold.entry_role(p_workflow text, p_kind text, p_step text, p_payload jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN coalesce(CASE
    WHEN p_kind NOT IN ('step','event') THEN ''
    WHEN p_payload ? 'role' THEN p_payload ->> 'role'
    WHEN p_payload -> 'sleep' ? 'backoff' THEN CASE WHEN p_payload #> '{sleep,backoff}' = 'true' THEN 'backoff' END
    -- Older entries have no 'role', so infer it from the payload and the step id.
    WHEN p_payload ? 'model' THEN 'reply'
    WHEN p_payload ? 'sleep' AND p_step ~ '/[0-9]+/backoff$' THEN 'backoff'
    WHEN p_workflow = 'agent' THEN substring(p_step FROM '^turn-[0-9.]+[.](message|request|reply|backoff)$') END, '');
END $$;
GRANT EXECUTE ON FUNCTION leasehold.entry_role TO leasehold_operator, leasehold_auditor;

-- replayed_entries returns the entries of a run that a retry replays. If an operator has chosen which steps to repeat
-- (retry_choices), that choice is appended as a note.
--
-- A note is marked 'final' if it records the error that ended the run (pkg/workflow/note.go). If the operator's choice names a
-- note in 'replaces', this function adds that mark to the named note. The worker cannot have marked the note if the run ended
-- only later, by using up its attempts.
CREATE OR REPLACE FUNCTION leasehold.replayed_entries(p_run uuid) RETURNS SETOF leasehold.run_journal
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
  v_choice   run_journal;
  v_replaced bigint;
BEGIN
  SELECT p_run, (SELECT r.revision + 1 FROM agent_runs r WHERE r.run_id = p_run), 'note', jsonb_build_object('note', c.note), p_run, c.created_at
  INTO v_choice.run_id, v_choice.revision, v_choice.kind, v_choice.payload, v_choice.call_id, v_choice.created_at
  FROM retry_choices c WHERE c.run_id = p_run AND EXISTS (SELECT FROM agent_runs r WHERE r.resumed_from = p_run);
  v_replaced := v_choice.payload #>> '{note,replaces}';
  RETURN QUERY
    SELECT * FROM run_journal j WHERE j.run_id = p_run AND j.kind IN ('step','plan','note','event') AND j.revision IS DISTINCT FROM v_replaced;
  IF v_choice.run_id IS NOT NULL THEN
    RETURN QUERY
      SELECT f.* FROM run_journal j, jsonb_populate_record(j, jsonb_build_object('payload', jsonb_set(j.payload, '{note,final}', 'true'))) f
      WHERE j.run_id = p_run AND j.revision = v_replaced;
    RETURN NEXT v_choice;
  END IF;
END $$;

-- base_journal_format is the journal format that a run has once it is acquired. Every worker can replay it. Only the write of a new
-- kind of entry may raise a run's format further, because a rollback cannot lower it. The function is inlined.
CREATE OR REPLACE FUNCTION leasehold.base_journal_format() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 6 $$;
