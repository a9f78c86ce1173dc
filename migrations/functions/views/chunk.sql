-- Chunks are the text of a model's reply before the reply is stored. They are only displayed.
--
-- The worker that writes chunks locks neither lease nor run, so it never delays a commit or a lease renewal. A chunk can
-- therefore be inserted just after its attempt has ended. Readers filter out such a chunk with chunk_is_current, and
-- forget_chunks deletes it.

-- chunk_is_current reports whether the attempt that wrote a chunk is still executing its step. It is false once the reply is
-- stored, which raises the run's revision. It is also false if the attempt ended in another way, which ends the lease.
CREATE OR REPLACE FUNCTION leasehold.chunk_is_current(p_run uuid, p_owner text, p_epoch bigint, p_revision bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN ((SELECT lease_is_held(l, p_owner, p_epoch, clock_timestamp()) FROM worker_leases l WHERE l.run_id = p_run)
          AND (SELECT r.revision FROM agent_runs r WHERE r.run_id = p_run) = p_revision) IS TRUE;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.chunk_is_current TO leasehold_operator, leasehold_auditor;

-- write_chunks takes at most one chunk for each run, and returns the runs whose chunk it accepted. Sending a chunk
-- twice is harmless. The function also deletes the outdated chunks (see chunk_is_current) of the runs p_ended. For one
-- of those runs, a chunk with start 0 replaces all the run's stored text.
CREATE OR REPLACE FUNCTION leasehold.write_chunks(
  p_run uuid[], p_owner text[], p_epoch bigint[], p_revision bigint[], p_step text[], p_start integer[], p_data bytea[], p_ended uuid[]
) RETURNS uuid[]
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET lock_timeout = '1s'
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off AS $$
DECLARE
  v_chunks run_chunks[];
  v_hidden text[];
BEGIN
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  v_chunks := ARRAY(
    SELECT ROW(q.*)::run_chunks
    FROM unnest(p_run, p_start, p_owner, p_step, p_epoch, p_revision, p_data) AS q(run_id, start, owner, step_id, epoch, revision, data)
    WHERE chunk_is_current(q.run_id, q.owner, q.epoch, q.revision));
  -- Drop the first chunk of a reply if its task has hidden fields, because the reply may quote them. Later chunks need no check:
  -- a reply can quote only values that existed before it began. tasks_with_hidden_fields is called once for the whole batch, so
  -- that each family is read only once.
  IF 0 >= ANY (p_start) THEN
    v_hidden := ARRAY(SELECT tasks_with_hidden_fields(ARRAY(SELECT run_task(n.run_id) FROM unnest(v_chunks) n WHERE n.start <= 0)));
    v_chunks := ARRAY(SELECT n FROM unnest(v_chunks) n WHERE v_hidden = '{}' OR n.start > 0 OR run_task(n.run_id) <> ALL (v_hidden));
  END IF;
  PERFORM drop_chunks(p_ended || ARRAY(SELECT n.run_id FROM unnest(v_chunks) n WHERE n.start = 0));
  -- When a reply starts, delete the chunks of other steps at the same revision. They come from a step that returned an error.
  -- Such a step writes no journal entry and leaves the revision unchanged, so drop_chunks does not see that they are outdated.
  DELETE FROM run_chunks c USING unnest(v_chunks) n
  WHERE n.start = 0 AND c.run_id = ANY (ARRAY[n.run_id]) AND c.owner = n.owner AND c.revision = n.revision
    AND (c.step_id <> n.step_id OR n.run_id = ANY (p_ended));
  INSERT INTO run_chunks SELECT * FROM unnest(v_chunks) ON CONFLICT DO NOTHING;
  RETURN ARRAY(SELECT n.run_id FROM unnest(v_chunks) n);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.write_chunks TO leasehold_worker;

-- drop_chunks deletes the outdated chunks of runs. It skips those that another call is deleting.
CREATE OR REPLACE FUNCTION leasehold.drop_chunks(p_runs uuid[]) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  DELETE FROM run_chunks c WHERE c.ctid = ANY (ARRAY(
    SELECT x.ctid FROM run_chunks x
    WHERE x.run_id = ANY (p_runs) AND NOT chunk_is_current(x.run_id, x.owner, x.epoch, x.revision) FOR UPDATE SKIP LOCKED));
END $$;

-- runs_with_outdated_chunks returns up to 1,000 runs whose first chunk is outdated. It reads one chunk
-- of each run, because long replies have hundreds.
CREATE OR REPLACE FUNCTION leasehold.runs_with_outdated_chunks() RETURNS uuid[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN ARRAY(
    WITH RECURSIVE head AS (
      (SELECT c.run_id, c.owner, c.epoch, c.revision FROM run_chunks c ORDER BY c.run_id LIMIT 1)
      UNION ALL
      SELECT n.* FROM head h CROSS JOIN LATERAL (
        SELECT c.run_id, c.owner, c.epoch, c.revision FROM run_chunks c WHERE c.run_id > h.run_id ORDER BY c.run_id LIMIT 1) n)
    SELECT h.run_id FROM head h WHERE NOT chunk_is_current(h.run_id, h.owner, h.epoch, h.revision) LIMIT batch_size(1000));
END $$;

-- forget_chunks deletes the outdated chunks that workers have left behind. It runs periodically, so that ending a run
-- needs no extra statement to delete them.
CREATE OR REPLACE FUNCTION leasehold.forget_chunks() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_runs uuid[] := runs_with_outdated_chunks();
BEGIN
  IF cardinality(v_runs) > 0 THEN
    PERFORM pg_current_xact_id();
    PERFORM enter_gate(false);
    PERFORM drop_chunks(v_runs);
  END IF;
END $$;

CREATE OR REPLACE TRIGGER run_chunks_untruncated BEFORE TRUNCATE ON leasehold.run_chunks
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
