-- A canary sends a share of a queue's new tasks to another queue, which new workers serve. Whether a task is sent there
-- depends only on its id, so every process decides alike. The digest of the task's definition uses the original queue,
-- so submitting the task again is not a conflict.

-- canaried returns the queue of each task. The share is in ten-thousandths of the hashed ids.
CREATE OR REPLACE FUNCTION leasehold.canaried(p_queue text[], p_task text[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT ARRAY(
    SELECT coalesce(c.to_queue, q.queue)
    FROM unnest(p_queue, p_task) WITH ORDINALITY AS q(queue, task, i)
    CROSS JOIN LATERAL (SELECT sha256(convert_to(q.task, 'UTF8')) AS digest) d
    LEFT JOIN queue_canaries c ON c.queue = q.queue
      AND ((get_byte(d.digest, 0) << 16) + (get_byte(d.digest, 1) << 8) + get_byte(d.digest, 2)) % 10000 < c.share
    ORDER BY q.i)
$$;

-- set_canary sends a share of a queue's new tasks, in ten-thousandths, to another queue. A share of
-- 0 removes the canary. Existing tasks do not move. It returns whether anything changed.
CREATE OR REPLACE FUNCTION leasehold.set_canary(
  p_queue text, p_to text, p_share integer, p_actor text, p_reason text
) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
BEGIN
  IF (p_share BETWEEN 0 AND 10000) IS NOT TRUE THEN
    RAISE EXCEPTION 'share must be 0 to 10000 ten-thousandths, not %', coalesce(p_share::text, 'null') USING ERRCODE = 'LH003';
  END IF;
  IF coalesce(octet_length(p_queue), 0) NOT BETWEEN 1 AND 200 THEN
    RAISE EXCEPTION 'queue must have 1 to 200 bytes' USING ERRCODE = 'LH003';
  END IF;
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  IF p_share = 0 THEN
    DELETE FROM queue_canaries c WHERE c.queue = p_queue;
  ELSE
    IF coalesce(octet_length(p_to), 0) NOT BETWEEN 1 AND 200 OR p_to = p_queue THEN
      RAISE EXCEPTION 'the canary queue must have 1 to 200 bytes and differ from %', p_queue USING ERRCODE = 'LH003';
    END IF;
    INSERT INTO queue_canaries AS c (queue, to_queue, share) VALUES (p_queue, p_to, p_share)
    ON CONFLICT (queue) DO UPDATE SET to_queue = excluded.to_queue, share = excluded.share, updated_at = clock_timestamp()
      WHERE (c.to_queue, c.share) <> (excluded.to_queue, excluded.share);
  END IF;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM write_audit(p_actor, 'canary', NULL, NULL, NULL, p_reason,
                      jsonb_build_object('queue', p_queue, 'to', p_to, 'share', p_share));
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.set_canary TO leasehold_operator;
