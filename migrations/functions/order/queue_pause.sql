-- Pausing a queue. No run is acquired from a paused queue. A run that has a lease goes on until it
-- ends, parks or loses the lease.

-- unpaused returns the given queues that are not paused, in order. It takes no lock, so an
-- acquisition that began before a pause committed may still take a run.
CREATE OR REPLACE FUNCTION leasehold.unpaused(p_queues text[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT ARRAY(SELECT q.name FROM unnest(p_queues) WITH ORDINALITY AS q(name, i)
               WHERE NOT EXISTS (SELECT FROM queue_pauses p WHERE p.queue = q.name) ORDER BY q.i)
$$;

-- pause_queue pauses a queue until it is resumed, and returns when the pause began. For a paused
-- queue it only updates the actor and the reason.
CREATE OR REPLACE FUNCTION leasehold.pause_queue(p_queue text, p_actor text, p_reason text) RETURNS timestamptz
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_since timestamptz;
BEGIN
  PERFORM require_reason(p_reason);
  IF coalesce(octet_length(p_queue), 0) NOT BETWEEN 1 AND 200 THEN
    RAISE EXCEPTION 'queue must have 1 to 200 bytes' USING ERRCODE = 'LH003';
  END IF;
  INSERT INTO queue_pauses AS s (queue, actor, reason) VALUES (p_queue, p_actor, left(p_reason, 500))
  ON CONFLICT (queue) DO UPDATE SET actor = excluded.actor, reason = excluded.reason
    WHERE (s.actor, s.reason) <> (excluded.actor, excluded.reason)
  RETURNING s.paused_at INTO v_since;
  IF v_since IS NOT NULL THEN
    PERFORM write_audit(p_actor, 'pause_queue', NULL, NULL, NULL, p_reason,
                        jsonb_build_object('queue', p_queue, 'paused_at', v_since));
    RETURN v_since;
  END IF;
  RETURN (SELECT s.paused_at FROM queue_pauses s WHERE s.queue = p_queue);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.pause_queue TO leasehold_operator;

-- resume_queue ends a queue's pause. It returns false if there was none.
CREATE OR REPLACE FUNCTION leasehold.resume_queue(p_queue text, p_actor text, p_reason text) RETURNS boolean
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET lock_timeout = '5s' AS $$
DECLARE
  v_since timestamptz;
BEGIN
  PERFORM require_reason(p_reason);
  DELETE FROM queue_pauses s WHERE s.queue = p_queue RETURNING s.paused_at INTO v_since;
  IF v_since IS NULL THEN
    RETURN false;
  END IF;
  PERFORM write_audit(p_actor, 'resume_queue', NULL, NULL, NULL, p_reason,
                      jsonb_build_object('queue', p_queue, 'paused_at', v_since));
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.resume_queue TO leasehold_operator;
