-- The edition and journal format of a run, and the edition of the fleet.

-- edition_of returns the edition that a journal format encodes. Edition 2 uses format 4, so that older workers skip its
-- runs. An agent's run that workers of format 4 would misread has an extended format: 5 under edition 1, and 6 under
-- edition 2. This function and the next two are inlined.
CREATE OR REPLACE FUNCTION leasehold.edition_of(p_format integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_format IN (4, 6) THEN 2 ELSE 1 END $$;

CREATE OR REPLACE FUNCTION leasehold.is_extended(p_format integer) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_format >= 5 $$;

CREATE OR REPLACE FUNCTION leasehold.extended_format(p_format integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT greatest(p_format, 4 + leasehold.edition_of(p_format)) $$;

-- never_executed reports whether a run, and every run that it resumes, ended before a worker had executed it.
CREATE OR REPLACE FUNCTION leasehold.never_executed(p_run uuid) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
BEGIN
  RETURN NOT EXISTS (
    SELECT FROM run_ancestry(p_run) a, LATERAL (SELECT x.attempts FROM agent_runs x WHERE x.run_id = a.run_id OFFSET 0) r
    WHERE r.attempts > 0 OR EXISTS (SELECT FROM run_journal j WHERE j.run_id = a.run_id AND j.kind NOT IN ('start','cancel','fail')));
END $$;

-- acquired_format is the journal format of p after a worker of p_edition has acquired it. A run gets its edition at its first
-- execution, and a run that resumes it keeps that edition. The function is inlined.
CREATE OR REPLACE FUNCTION leasehold.acquired_format(p leasehold.agent_runs, p_edition integer) RETURNS integer
LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN p_edition >= 2 AND p.revision <= 1 AND p.attempts = 0 AND (p.resumed_from IS NULL OR leasehold.never_executed(p.resumed_from))
              THEN CASE WHEN leasehold.is_extended(p.journal_format) THEN 6 ELSE 4 END ELSE p.journal_format END
$$;

-- first_journal_format returns the journal format of a new run. A run of the workflow 'plan' or 'agent' gets a higher
-- format if its input uses a newer feature. Older workers then skip the run instead of failing it as invalid. The
-- function has no SET clause, so that it is inlined.
CREATE OR REPLACE FUNCTION leasehold.first_journal_format(p_workflow text, p_input jsonb) RETURNS integer
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
  SELECT CASE WHEN p_workflow = 'agent' AND (p_input ?| '{bind,approve_unless,parallel_writes,inherited}'
                OR p_input @? '$.agents.** ? (exists(@.bind) || exists(@.approve_unless) || exists(@.parallel_writes))') THEN 5
              WHEN p_workflow <> 'plan' THEN 1
              WHEN p_input @? '$.steps[*] ? (exists(@.follows) || exists(@.on_repeat))' THEN 3
              WHEN p_input @? '$.steps[*].signal' THEN 2 ELSE 1 END
$$;

-- fleet_edition returns the edition for decisions that belong to no run. Normally that is the lowest edition of the
-- live processes, or of the stopped ones if none is live. But an edition that the fleet has already reached is kept
-- while any live process with tools has at least that edition. It is also kept while no live process has tools.
CREATE OR REPLACE FUNCTION leasehold.fleet_edition() RETURNS integer
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
  SELECT greatest(
    coalesce(min(p.edition) FILTER (WHERE p.expires_at > now()), min(p.edition), 1),
    least(coalesce(max(p.fleet_edition), 1), max(p.edition) FILTER (WHERE p.expires_at > now() AND p.has_tools)))
  FROM process_reports p WHERE NOT p.dismissed
$$;
