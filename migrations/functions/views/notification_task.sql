-- The tasks that deliver notifications: their creation, their outcome and their erasure.

-- insert_notification creates the task that announces events, and returns its run. The request's members are fixed
-- here, so that a reconciler cannot register a call of its choice. A summary carries the task, run and operation ids of
-- its first event, because the tool's body template may require them.
CREATE OR REPLACE FUNCTION leasehold.insert_notification(p_tool text, p_queue text, p_events jsonb[], p_quoted integer, p_summary_url text, p_text text)
RETURNS uuid
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_task    text := 'notify/' || new_run_id();
  v_request jsonb;
BEGIN
  SELECT jsonb_strip_nulls(jsonb_object_agg(m.name, p_events[1] ->> m.name) || jsonb_build_object(
           'text', p_text, 'count', cardinality(p_events), 'cause', CASE p_events[1] ->> 'event' WHEN 'stuck' THEN p_events[1] ->> 'subject' END))
  INTO v_request FROM unnest('{event,url,task_id,tenant_id,workflow,run_id,operation_id}'::text[]) AS m(name);
  IF p_summary_url IS NOT NULL THEN
    SELECT v_request || jsonb_build_object('event', 'summary', 'url', p_summary_url, 'counts', jsonb_object_agg(c.event, c.n))
    INTO v_request FROM (SELECT e.body ->> 'event', count(*) FROM unnest(p_events) AS e(body) GROUP BY 1) c(event, n);
  END IF;
  INSERT INTO notified_events (tool_name, key, run_id, operation_id, created_at, notification)
  SELECT DISTINCT p_tool, e.body ->> 'key', (e.body ->> 'run_id')::uuid, e.body ->> 'operation_id', now(), v_task FROM unnest(p_events) AS e(body)
  ON CONFLICT (tool_name, key) DO UPDATE SET created_at = now(), notification = v_task, retry_at = NULL;
  INSERT INTO notification_subjects (task_id, notification)
  SELECT DISTINCT family_root(e.body ->> 'task_id'), v_task FROM unnest(p_events[1:p_quoted]) AS e(body);
  RETURN (SELECT c.run_id FROM insert_tasks(
    ARRAY[v_task], '{leasehold.notify}', '{plan}', ARRAY[p_queue],
    ARRAY[jsonb_build_object('steps', jsonb_build_array(jsonb_build_object('id', 'notify', 'tool', p_tool, 'request', v_request)))],
    '{notification}', '{-1000}', '{10}', '{NULL}', '{NULL}', '{NULL}', 'notify', NULL, NULL, NULL) c);
END $$;

-- record_deliveries records the outcomes of a route's finished notifications. It returns the number of events whose notification
-- certainly failed ("refused"). Such an event is due again after a delay that doubles up to about an hour. A notification that may
-- have arrived, or that an operator has cancelled, is not repeated. The caller has locked the route.
CREATE OR REPLACE FUNCTION leasehold.record_deliveries(p_tool text) RETURNS integer
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_ended   text[];
  v_refused text[];
  v_count   integer;
BEGIN
  SELECT array_agg(n.notification), array_agg(n.notification) FILTER (WHERE r.status = 'failed' AND NOT EXISTS (
           SELECT FROM stored_operations(ARRAY(SELECT x.run_id FROM task_runs(n.notification) x)) o WHERE o.status NOT IN ('failed_final','cancelled')))
  INTO v_ended, v_refused
  FROM (SELECT DISTINCT x.notification FROM notified_events x WHERE x.tool_name = p_tool AND x.notification IS NOT NULL) n
  LEFT JOIN LATERAL stored_runs(ARRAY(SELECT t.active_run_id FROM agent_tasks t WHERE t.task_id = n.notification)) r ON true
  WHERE (r.status IN ('pending','running')) IS NOT TRUE;
  WITH noted AS (
    UPDATE notified_events n SET notification = NULL,
      refusals = CASE WHEN n.notification = ANY (v_refused) THEN n.refusals + 1 ELSE 0 END,
      retry_at = CASE WHEN n.notification = ANY (v_refused) THEN n.created_at + interval '1 minute' * 2 ^ least(n.refusals, 6) END
    WHERE v_ended IS NOT NULL AND n.tool_name = p_tool AND n.notification = ANY (v_ended) RETURNING n.retry_at)
  SELECT count(d.retry_at) INTO v_count FROM noted d;
  RETURN v_count;
END $$;
