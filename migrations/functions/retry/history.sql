-- What the journal of a line (a run with the retries that resume it) says about each step. plan.sql builds on this.
--
-- The rules are those of replay (pkg/workflow/journal.go). If the code went on after a step's failure, a retry replays that
-- failure. A journal entry of the kind 'note' can withdraw the failure by listing the step under 'retry', so that the step runs
-- again. A run's last note also lists the unclear steps: those for which the worker cannot tell whether the code has handled
-- the failure. An operator chooses which of those to repeat.

-- unclear_note returns the revision of a run's last journal entry if that entry lists unclear steps, or else null.
-- Notes with the key 'skipped' or 'allowed' are ignored in finding the last entry. An unclear step is a failed step
-- about which an operator must choose whether a retry repeats it.
CREATE OR REPLACE FUNCTION leasehold.unclear_note(p_run uuid) RETURNS bigint
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN (SELECT CASE WHEN j.payload -> 'note' ? 'unclear' THEN j.revision END FROM replayed_entries(p_run) j
          WHERE (j.payload -> 'note' ?| '{skipped,allowed}') IS NOT TRUE ORDER BY j.revision DESC LIMIT 1);
END $$;

-- line_entries numbers the journal entries of p_run's line. In this file, "place" and "position" mean that number.
--   ends_run  it is the last entry of its run
--   goes_on   the entry shows that the workflow's code continued after the earlier steps
CREATE OR REPLACE FUNCTION leasehold.line_entries(p_run uuid) RETURNS TABLE (
  place bigint, run_id uuid, kind text, step_id text, created_at timestamptz, payload jsonb, ends_run boolean, goes_on boolean
)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT row_number() OVER (ORDER BY a.depth DESC, j.revision), j.run_id, j.kind, j.step_id, j.created_at, j.payload,
           j.revision = max(j.revision) OVER (PARTITION BY j.run_id),
           CASE WHEN j.kind = 'note' THEN j.payload -> 'note' ?| '{error,signal,empty}'
                ELSE (j.payload -> 'child' ? 'adopt' OR j.payload -> 'received' ? 'invalid') IS NOT TRUE END
    FROM run_ancestry(p_run) a, replayed_entries(a.run_id) j WHERE (j.payload -> 'note' ?| '{skipped,allowed}') IS NOT TRUE;
END $$;

-- recorded_calls returns one operation for each step that has any: the one that succeeded, or else the newest.
-- went_on is true if the run's code continued after the journal entry that registered the operation.
CREATE OR REPLACE FUNCTION leasehold.recorded_calls(p_run uuid)
RETURNS TABLE (step_id text, operation_id text, tool text, status text, place bigint, went_on boolean)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH registration AS (
      -- Match each operation to the journal entry of the kind 'plan' that registered it. The two have the same timestamp.
      SELECT o.*, count(*) OVER (PARTITION BY o.created_at) AS together, p.place, p.run_end
      FROM run_ancestry(p_run) a
      CROSS JOIN LATERAL (SELECT x.operation_id, x.run_id, x.step_id, x.effect_version, x.tool_name, x.status, x.created_at
                          FROM tool_operations x WHERE x.run_id = a.run_id OFFSET 0) o
      LEFT JOIN (SELECT e.kind, e.created_at, e.place, max(e.place) OVER (PARTITION BY e.run_id) AS run_end FROM line_entries(p_run) e WHERE e.goes_on) p
        ON p.kind = 'plan' AND p.created_at = o.created_at
    )
    -- An operator's amendment creates an operation without a journal entry. So use the position of the step's earlier operation.
    SELECT DISTINCT ON (r.step_id) r.step_id, r.operation_id, r.tool_name, r.status, max(r.place) OVER step,
           -- Compute went_on. Calls that the code starts together are journaled in entries of up to 100 calls. The
           -- entry after a full one might be just the rest of the same group, and so does not prove that the code
           -- continued. So went_on is false for the calls of a full entry.
           max(r.run_end) OVER step > max(r.place) OVER step AND r.together < 100
    FROM registration r WINDOW step AS (PARTITION BY r.run_id, r.step_id)
    ORDER BY r.step_id, r.status = 'succeeded' DESC, max(r.place) OVER step DESC, r.effect_version DESC;
END $$;

-- step_facts lists what each journal entry of p_run's line says about a step. fact is one of:
--   error, rejected  the workflow's code received the step's error, or the rejection of its call
--   expired          a deadline caused the step's failure
--   task_id, resume  the step's child was started or adopted (task_id), or was resumed
--   cancel           the code cancelled the step
--   compensate       the code asked to undo the step
--   retry, restart   a note has withdrawn the step's failure or cancellation, so that a replay runs the step again
--   returned         the code returned the step's failure, so the last note of p_run marks the step to be repeated by a retry
--   unclear          the last note of p_run says that an operator must choose whether a retry repeats the step
CREATE OR REPLACE FUNCTION leasehold.step_facts(p_run uuid) RETURNS TABLE (place bigint, step_id text, fact text, child text)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT e.place, m.* FROM (
      SELECT x.*, x.payload -> 'note' AS note, x.payload -> 'child' AS child, x.payload -> 'cancel' AS cancel FROM line_entries(p_run) x OFFSET 0
    ) e, LATERAL (
      -- These five facts are JSON keys in the entry's 'note' or 'child' object.
      SELECT e.step_id, k.key, e.child ->> 'task_id' FROM unnest('{error,rejected,expired,task_id,resume}'::text[]) AS k(key)
      WHERE coalesce(e.note, e.child) ? k.key
      UNION ALL
      SELECT e.step_id, 'expired', NULL WHERE e.note ? 'overdue'
      UNION ALL
      SELECT split_part(e.step_id, '/', 1), 'compensate', NULL WHERE split_part(e.step_id, '/', 2) = 'compensate' AND e.goes_on
      UNION ALL
      SELECT e.step_id, 'cancel', NULL WHERE e.cancel -> 'steps' ? e.step_id AND NOT e.cancel ? 'timed_out'
      UNION ALL
      -- A note lists steps to retry or restart. A worker marks a note 'final' if it expects the run to end there.
      -- Ignore a 'final' note if its run has later entries.
      SELECT s.id, CASE WHEN e.run_id = p_run AND (e.note ? 'final' OR (e.ends_run AND e.note ? 'unclear')) THEN 'returned' ELSE k.key END, NULL
      FROM unnest('{retry,restart}'::text[]) AS k(key), jsonb_array_elements_text(e.note -> k.key) AS s(id)
      WHERE e.ends_run OR NOT e.note ? 'final'
      UNION ALL
      SELECT s.id, 'unclear', NULL FROM jsonb_array_elements_text(e.note -> 'unclear') AS s(id) WHERE e.ends_run AND e.run_id = p_run
    ) m(step_id, fact, child)
    WHERE m.step_id <> '';
END $$;

-- step_histories summarizes step_facts in one row per step. place is the position of the step's first fact. failed,
-- rejected, retried and compensated are the positions of its last 'error', 'rejected', 'retry' and 'compensate' facts.
-- retried is 0 if there is no such fact, and the other three are null.
CREATE OR REPLACE FUNCTION leasehold.step_histories(p_run uuid) RETURNS TABLE (
  step_id text, place bigint, child text, returned boolean, unclear boolean, expired boolean,
  failed bigint, rejected bigint, retried bigint, compensated bigint, cancelled boolean
)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT f.step_id, min(f.place), max(f.child), bool_or(f.fact = 'returned'), bool_or(f.fact = 'unclear'), bool_or(f.fact = 'expired'),
           max(f.place) FILTER (WHERE f.fact = 'error'), max(f.place) FILTER (WHERE f.fact = 'rejected'),
           coalesce(max(f.place) FILTER (WHERE f.fact = 'retry'), 0), max(f.place) FILTER (WHERE f.fact = 'compensate'),
           max(f.place) FILTER (WHERE f.fact = 'cancel') > coalesce(max(f.place) FILTER (WHERE f.fact IN ('restart','resume')), 0)
    FROM step_facts(p_run) f GROUP BY 1;
END $$;

-- recorded_steps lists the calls, children and failed steps of p_run's line, in no particular order.
--   place        the step's position, as line_entries counts it
--   has_failure  a replay would give the code a failure
--   returned     the code returned the step's failure, so the last note of p_run marks the step to be repeated
--   expired      a deadline caused the failure
CREATE OR REPLACE FUNCTION leasehold.recorded_steps(p_run uuid) RETURNS TABLE (
  step_id text, place bigint, operation_id text, tool text, succeeded boolean, child text,
  has_failure boolean, returned boolean, unclear boolean, expired boolean
)
LANGUAGE plpgsql STABLE ROWS 10 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT * FROM (
      SELECT step_id, least(c.place, s.place), c.operation_id, c.tool, c.status = 'succeeded', s.child,
             (k.keeps_error OR k.keeps_child OR k.keeps_rejection) IS TRUE AS has_failure, s.returned IS TRUE AS returned,
             (s.unclear OR k.acted_on) IS TRUE AS unclear, s.expired IS TRUE
      FROM recorded_calls(p_run) c FULL JOIN step_histories(p_run) s USING (step_id), LATERAL (
        -- Wrap cheap conditions in IS TRUE. If one were null, PostgreSQL would still run the expensive lookups after the AND.
        SELECT
          -- The code got the step's error, and no retry has withdrawn it since.
          s.failed > s.retried AS keeps_error,
          -- The code cancelled the child, or asked for the undos of a child that did not succeed.
          (s.child IS NOT NULL AND s.cancelled)
            OR ((s.compensated > s.retried) IS TRUE
                AND EXISTS (SELECT FROM task_runs(s.child) r WHERE r.task_status IN ('failed','cancelled'))) AS keeps_child,
          -- The call did not succeed, the code went on after that, and no retry has withdrawn it since.
          (c.status <> 'succeeded' AND (s.rejected > c.place OR c.went_on) AND coalesce(s.retried, 0) < greatest(c.place, s.rejected)) IS TRUE
            -- The call's failure is not kept if the call was cancelled only because its run ended. A retry makes that call again.
            AND replayed_status(c.operation_id) = c.status
            AND (c.status = 'failed_final' OR rejection_reason(c.operation_id) <> '') AS keeps_rejection,
          -- The code returned the failure, but first made a call, started a child or sent a signal, which may have been its way of
          -- handling the failure. Treat the step as unclear here, because older journals do not mark it so.
          s.returned AND greatest(s.failed, s.rejected) BETWEEN s.retried
            AND (SELECT max(e.place) FROM line_entries(p_run) e
                 WHERE e.kind = 'plan' OR e.payload ? 'send' OR NOT e.payload -> 'child' ? 'adopt') AS acted_on
      ) k) x
    WHERE coalesce(x.operation_id, x.child) IS NOT NULL OR x.has_failure OR x.returned OR x.unclear;
END $$;

-- unrecorded_failures lists the steps that failed in the last attempt of p_run. If the workflow returns a step's error at once,
-- the step gets no journal entry. It is then named only under 'failed_steps' in the entry that ends the attempt.
CREATE OR REPLACE FUNCTION leasehold.unrecorded_failures(p_run uuid) RETURNS SETOF text
LANGUAGE plpgsql STABLE ROWS 1 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT jsonb_array_elements_text(e.payload -> 'failed_steps') FROM (
      SELECT j.payload FROM run_journal j
      WHERE j.run_id = p_run AND (j.kind IN ('retry','step','plan','event') OR (j.kind = 'fail' AND j.payload ? 'attempt'))
      ORDER BY j.revision DESC LIMIT 1) e;
END $$;

-- first_failures returns, for each step, the journal position at which the code first saw it fail, or cancelled it. The first
-- failure counts even after a retry of the step, because whatever the code did in response has still happened.
CREATE OR REPLACE FUNCTION leasehold.first_failures(p_run uuid) RETURNS TABLE (step_id text, place bigint)
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    SELECT s.id, min(e.place) FROM line_entries(p_run) e, LATERAL (
      SELECT e.step_id WHERE e.payload -> 'note' ?| '{error,rejected}'
      UNION ALL SELECT jsonb_array_elements_text(e.payload #> '{cancel,steps}')) s(id)
    GROUP BY 1;
END $$;

-- failure_sequels returns, for each failed step, up to ten steps that followed its first failure. They may have been
-- the code's reaction to the failure. They are only shown to the operator, and do not affect what a retry repeats.
CREATE OR REPLACE FUNCTION leasehold.failure_sequels(p_run uuid) RETURNS TABLE (step_id text, sequels text[])
LANGUAGE plpgsql STABLE ROWS 100 SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_hashjoin = on SET enable_mergejoin = on AS $$
#variable_conflict use_column
BEGIN
  RETURN QUERY
    WITH sequel AS (
      SELECT c.step_id, c.place FROM recorded_calls(p_run) c WHERE c.place IS NOT NULL
      UNION ALL
      SELECT e.step_id, min(e.place) FROM line_entries(p_run) e
      WHERE e.goes_on AND e.payload ?| '{do,child,discharge,received}' AND NOT e.payload ? 'publish' GROUP BY 1
    ), ordered AS MATERIALIZED (
      SELECT array_agg(s.step_id ORDER BY s.place, s.step_id) AS steps, array_agg(s.place ORDER BY s.place) AS places FROM sequel s
    )
    SELECT f.step_id, array_remove(o.steps[b.earlier + 1:b.earlier + 10], f.step_id)
    FROM first_failures(p_run) f, ordered o, width_bucket(f.place, o.places) AS b(earlier);
END $$;
