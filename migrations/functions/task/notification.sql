-- Notifications. A reconciler polls for work that needs an operator, and creates a one-step plan that
-- calls the route's tool. The plan and the record of its events commit together, so each event is
-- announced once. The writes that cause events do nothing for it.
--
-- The plans belong to the tenant leasehold.notify. Their own events are never announced.

-- unannounced_events lists up to 10,000 events of the given kinds that a route has not announced.
-- detail is unmasked text from the run or the tool.
CREATE OR REPLACE FUNCTION leasehold.unannounced_events(p_tool text, p_events text[], p_failed_after timestamptz)
RETURNS TABLE (event text, key text, run_id uuid, operation_id text, subject text, detail text, task_id text, tenant_id text, workflow text)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN QUERY
    SELECT e.event, e.key, e.run_id, e.operation_id, e.subject, e.detail, r.task_id, r.tenant_id, r.workflow FROM (
      -- An approval that expires unused is a new event.
      SELECT 'approval', concat('approval ', o.operation_id, ' ', extract(epoch FROM o.approved_until)), o.run_id, o.operation_id, o.tool_name, NULL
      FROM tool_operations o
      WHERE 'approval' = ANY (p_events) AND o.status = 'prepared' AND (o.hold IS NOT NULL OR o.approved_until IS NOT NULL)
        AND (o.hold IN ('approval','intent','failover') OR o.approved_until <= now())
      UNION ALL
      -- So is a question that is asked again after an invalid answer.
      SELECT 'question', concat('question ', w.run_id, ' ', q.body ->> 'step_id', ' ', hashtext(q.body ->> 'problem')), w.run_id, NULL, NULL, q.body ->> 'text'
      FROM run_waits w, jsonb_array_elements(w.questions) AS q(body) WHERE 'question' = ANY (p_events) AND w.questions IS NOT NULL
      UNION ALL
      -- So is a review after an operator's resend.
      SELECT 'review', concat('review ', o.operation_id, ' ', (
               SELECT count(*) FROM operation_journal j WHERE j.operation_id = o.operation_id AND j.kind IS NOT DISTINCT FROM 'authorize')),
             o.run_id, o.operation_id, o.tool_name, o.attention
      FROM tool_operations o WHERE 'review' = ANY (p_events) AND o.status = 'unknown' AND o.attention IS NOT NULL AND o.settled_at IS NULL
      UNION ALL
      SELECT 'blocked', concat('blocked ', b.run_id, ' ', hashtext(b.mismatch::text)), b.run_id, NULL, NULL, b.mismatch ->> 'reason'
      FROM blocked_runs() b WHERE 'blocked' = ANY (p_events)
      UNION ALL
      -- A child's failure is its parent's to handle, unless the parent had ended.
      SELECT 'failed', 'failed ' || f.run_id, f.run_id, NULL, NULL, coalesce(f.failure ->> 'error', f.failure ->> 'message', f.failure ->> 'reason')
      FROM agent_runs f
      WHERE 'failed' = ANY (p_events) AND f.failure IS NOT NULL AND f.finished_at > p_failed_after
        AND NOT EXISTS (SELECT FROM child_tasks c WHERE c.task_id = f.task_id
                          AND (SELECT coalesce(p.finished_at, 'infinity') FROM agent_runs p WHERE p.run_id = c.parent_run_id) >= f.finished_at OFFSET 0)
      OFFSET 0) e(event, key, run_id, operation_id, subject, detail)
    CROSS JOIN LATERAL (
      SELECT x.task_id, x.tenant_id, x.workflow FROM agent_runs x
      WHERE x.run_id = e.run_id AND NOT EXISTS (SELECT FROM notified_events n WHERE n.tool_name = p_tool AND n.key = e.key OFFSET 0) OFFSET 0) r
    WHERE r.tenant_id <> 'leasehold.notify' OR (SELECT NOT has_actor(t.creators, 'notify') FROM agent_tasks t WHERE t.task_id = r.task_id) LIMIT 10000;
END $$;

-- chat_literal shows text in a chat message as it is. Slack needs &, < and > escaped. Other servers
-- read Markdown and @names, which a code span turns off. Nothing in the text can end the span.
CREATE OR REPLACE FUNCTION leasehold.chat_literal(p_text text) RETURNS text
LANGUAGE sql IMMUTABLE STRICT SET search_path = pg_catalog, leasehold, pg_temp SET standard_conforming_strings = on AS $$
  SELECT '`' || replace(replace(replace(replace(replace(
    regexp_replace(left(p_text, 300) || CASE WHEN length(p_text) > 300 THEN '…' ELSE '' END,
                   '[\u0001-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]+', ' ', 'g'),
    '`', ''''), '@', U&'\FF20'), '&', '&amp;'), '<', '&lt;'), '>', '&gt;') || '`'
$$;

-- describe_event returns the request that announces one event. With p_brief, or if the task has hidden
-- fields, it has no text from the run or the tool.
CREATE OR REPLACE FUNCTION leasehold.describe_event(p jsonb, p_console text, p_brief boolean) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_url    text := p_console || coalesce('/operations/' || (p ->> 'operation_id'), '/runs/' || (p ->> 'run_id'));
  v_detail text := nullif(p ->> 'detail', '');
BEGIN
  IF p_brief OR strpos(v_detail, '$sealed') > 0 OR EXISTS (SELECT FROM tasks_with_hidden_fields(ARRAY[p ->> 'task_id'])) THEN
    v_detail := NULL;
  END IF;
  RETURN jsonb_strip_nulls(p - '{key,subject,detail}'::text[]) || jsonb_build_object('url', v_url, 'count', 1, 'text', concat(
    'Task ', chat_literal(p ->> 'task_id'), ' ', CASE p ->> 'event'
      WHEN 'approval' THEN 'needs approval to call ' || chat_literal(p ->> 'subject')
      WHEN 'question' THEN 'has a question'
      WHEN 'review' THEN 'needs manual review of a call to ' || chat_literal(p ->> 'subject')
      WHEN 'blocked' THEN 'is blocked by a code change'
      ELSE 'failed' END,
    ': ' || chat_literal(v_detail), ' ', v_url));
END $$;

-- summarize_events returns the request that announces many events. It describes the first five, and has the
-- first one's ids, so that a body template fits it too.
CREATE OR REPLACE FUNCTION leasehold.summarize_events(p_events jsonb[], p_console text, p_brief boolean) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_url text := p_console || CASE WHEN p_events[1] ->> 'event' IN ('failed','blocked') THEN '/runs' ELSE '/inbox' END;
BEGIN
  RETURN (
    SELECT describe_event(p_events[1], p_console, true) || jsonb_build_object('event', 'summary', 'url', v_url, 'count', cardinality(p_events),
      'counts', jsonb_object_agg(c.event, c.n), 'text', format(E'Events that need attention: %s. %s\n%s',
        string_agg(c.n || ' ' || c.event, ', ' ORDER BY c.event), v_url,
        (SELECT string_agg(describe_event(e.body, p_console, p_brief) ->> 'text', E'\n' ORDER BY e.i)
         FROM unnest(p_events[1:5]) WITH ORDINALITY AS e(body, i))))
    FROM (SELECT e.body ->> 'event' AS event, count(*) AS n FROM unnest(p_events) AS e(body) GROUP BY 1) c);
END $$;

-- is_under_way reports whether a notification from before p_since has yet to be delivered, and needs no operator
-- for that. One on another queue does not count, because the route's queue may have been corrected.
CREATE OR REPLACE FUNCTION leasehold.is_under_way(p_run uuid, p_queue text, p_since timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN EXISTS (SELECT FROM agent_runs r WHERE r.run_id = p_run AND r.queue = p_queue AND r.finished_at IS NULL AND r.created_at <= p_since)
     AND NOT EXISTS (SELECT FROM tool_operations o WHERE o.run_id = p_run AND (o.attention IS NOT NULL OR o.hold IS NOT NULL));
END $$;

-- send_notifications creates the notifications of one route, and returns their number. A route gets at
-- most ten single notifications a minute. Further events are summarized every ten seconds. While an earlier
-- notification is under way, events wait, so that an outage ends in one summary.
CREATE OR REPLACE FUNCTION leasehold.send_notifications(p_tool text, p_events text[], p_queue text, p_console text, p_brief boolean)
RETURNS integer
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_material = off SET lock_timeout = '1s' AS $$
DECLARE
  v          notification_routes;
  v_at       timestamptz := now();
  v_events   jsonb[];
  v_requests jsonb[] := '{}';
  v_request  jsonb;
  v_run      uuid;
BEGIN
  SELECT * INTO v FROM notification_routes r WHERE r.tool_name = p_tool;
  IF is_under_way(v.last_run_id, p_queue, v_at - interval '10 seconds')
     OR (v.failed_through > v_at - interval '1 minute' AND NOT EXISTS (SELECT FROM unannounced_events(p_tool, p_events, failed_after(v)))) THEN
    RETURN 0;
  END IF;
  PERFORM pg_current_xact_id();
  PERFORM enter_gate(false);
  IF v.tool_name IS NULL THEN
    INSERT INTO notification_routes (tool_name, failed_through, window_start, created_at) VALUES (p_tool, v_at, v_at, v_at) ON CONFLICT DO NOTHING;
  END IF;
  SELECT * INTO v FROM notification_routes r WHERE r.tool_name = p_tool FOR NO KEY UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN 0;
  END IF;
  v_at := clock_timestamp();
  v_events := ARRAY(SELECT to_jsonb(e) FROM unannounced_events(p_tool, p_events, failed_after(v)) e
                    ORDER BY array_position('{approval,question,review,blocked,failed}', e.event), e.run_id, e.key);
  IF v.window_start NOT BETWEEN v_at - interval '1 minute' AND v_at THEN
    v.window_start := v_at;
    v.sent := 0;
  END IF;
  IF v.sent + cardinality(v_events) <= 10 THEN
    v_requests := ARRAY(SELECT describe_event(e.body, p_console, p_brief) FROM unnest(v_events) AS e(body));
    v.sent := v.sent + cardinality(v_events);
  ELSIF v.summarized_at BETWEEN v_at - interval '10 seconds' AND v_at THEN
    RETURN 0;
  ELSE
    v_requests := ARRAY[CASE WHEN cardinality(v_events) = 1 THEN describe_event(v_events[1], p_console, p_brief)
                             ELSE summarize_events(v_events, p_console, p_brief) END];
    v.summarized_at := v_at;
  END IF;

  FOREACH v_request IN ARRAY v_requests LOOP
    SELECT c.run_id INTO v_run FROM insert_tasks(
      ARRAY['notify/' || new_run_id()], '{leasehold.notify}', '{plan}', ARRAY[p_queue],
      ARRAY[jsonb_build_object('steps', jsonb_build_array(jsonb_build_object('id', 'notify', 'tool', p_tool, 'request', v_request)))],
      '{notification}', '{-1000}', '{10}', '{NULL}', '{NULL}', '{NULL}', 'notify', NULL, NULL, NULL) c;
  END LOOP;
  -- The route watches one notification until it is delivered. A steady flow would otherwise hide an outage.
  IF v_run IS NOT NULL AND NOT is_under_way(v.last_run_id, p_queue, v_at) THEN
    v.last_run_id := v_run;
  END IF;
  INSERT INTO notified_events (tool_name, key, run_id, operation_id, created_at)
  SELECT p_tool, e.body ->> 'key', (e.body ->> 'run_id')::uuid, e.body ->> 'operation_id', v_at FROM unnest(v_events) AS e(body)
  ON CONFLICT DO NOTHING;
  IF cardinality(v_events) < 10000 THEN
    v.failed_through := greatest(v.failed_through, v_at);
    PERFORM forget_events(v);
  END IF;
  UPDATE notification_routes r
  SET (failed_through, window_start, sent, summarized_at, last_run_id) = (v.failed_through, v.window_start, v.sent, v.summarized_at, v.last_run_id)
  WHERE r.tool_name = p_tool;
  RETURN cardinality(v_requests);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.send_notifications TO leasehold_reconciler;

-- failed_after is where a route looks for failed runs. It overlaps the last search by a minute, because
-- a run gets its time before its commit. It never goes back more than a day, or to before the route.
CREATE OR REPLACE FUNCTION leasehold.failed_after(p leasehold.notification_routes) RETURNS timestamptz
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT greatest(p.failed_through - interval '1 minute', p.created_at, now() - interval '1 day') $$;

-- forget_events deletes the records of events that cannot be found again.
CREATE OR REPLACE FUNCTION leasehold.forget_events(p leasehold.notification_routes) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  DELETE FROM notified_events n
  WHERE n.tool_name = p.tool_name AND n.created_at < failed_after(p)
    AND NOT EXISTS (SELECT FROM worker_leases l WHERE l.run_id = n.run_id OFFSET 0)
    AND (SELECT o.status FROM tool_operations o WHERE o.operation_id = n.operation_id) IS DISTINCT FROM 'unknown';
END $$;

CREATE OR REPLACE TRIGGER notification_routes_untruncated BEFORE TRUNCATE ON leasehold.notification_routes
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
CREATE OR REPLACE TRIGGER notified_events_untruncated BEFORE TRUNCATE ON leasehold.notified_events
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.refuse_illegal('the table cannot be truncated');
