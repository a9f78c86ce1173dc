-- ready_runs counts the runs that a worker may take now, by workflow and queue. It reports at
-- most 200 pairs and stops each part at 10,000 runs, so that a backlog stays cheap to measure.
CREATE OR REPLACE FUNCTION leasehold.ready_runs() RETURNS TABLE (workflow text, queue text, runs bigint)
LANGUAGE sql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  WITH RECURSIVE pair(workflow, queue) AS (
    (SELECT q.workflow, q.queue FROM run_queue q WHERE q.ready ORDER BY 1, 2 LIMIT 1)
    UNION ALL
    SELECT n.workflow, n.queue FROM pair p CROSS JOIN LATERAL (
      SELECT q.workflow, q.queue FROM run_queue q
      WHERE q.ready AND (q.workflow, q.queue) > (p.workflow, p.queue) ORDER BY 1, 2 LIMIT 1) n
  ), counted AS (
    SELECT p.workflow, p.queue,
           (SELECT count(*) FROM (SELECT FROM run_queue q WHERE q.ready AND q.workflow = p.workflow AND q.queue = p.queue
                                  ORDER BY q.priority, q.run_created_at, q.available_at LIMIT 10000) r) AS runs
    FROM (SELECT * FROM pair LIMIT 200) p
    UNION ALL
    -- Due runs stay unpromoted while every worker is too busy to poll.
    (SELECT q.workflow, q.queue, 1 FROM run_queue q WHERE NOT q.ready AND q.available_at <= now()
     ORDER BY q.available_at LIMIT 10000)
  )
  SELECT c.workflow, c.queue, sum(c.runs)::bigint FROM counted c
  WHERE c.queue <> ALL (ARRAY(SELECT p.queue FROM queue_pauses p))
  GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 200
$$;
GRANT EXECUTE ON FUNCTION leasehold.ready_runs TO leasehold_reconciler, leasehold_auditor, leasehold_operator;
