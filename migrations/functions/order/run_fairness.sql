-- The tenants that have ready runs of one priority are served round robin, in the order of their names.
-- A worker passes the tenant that it served last at each priority. This affects order, never safety.
--
-- Queries order by tenant_id even when they select one tenant. That keeps the planner from choosing run_queue_order_idx.

-- interleave_tenants is given the first ready runs, p_runs, and returns as many runs, chosen round robin between
-- tenants. Only the runs of the least urgent priority in p_runs are chosen anew. For the more urgent priorities, p_runs
-- already has every ready run.
CREATE OR REPLACE FUNCTION leasehold.interleave_tenants(
  p_runs uuid[], p_workflows text[], p_queues text[], p_last_served jsonb, p_skip_large boolean, p_floor timestamptz
) RETURNS uuid[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_priority integer;
  v_urgent   uuid[];
  v_room     integer;
  v_tenants  text[];
BEGIN
  -- Take the priority and tenant of the last run in p_runs, and check whether another tenant has a ready run at that priority.
  -- Two searches, below and above the tenant's name, avoid reading the tenant's own dead index entries.
  SELECT l.priority INTO v_priority FROM run_queue l
  WHERE l.run_id = p_runs[cardinality(p_runs)] AND EXISTS (
    SELECT FROM unnest(p_workflows) AS w(name), unnest(p_queues) AS u(name) WHERE coalesce(
      (SELECT true FROM run_queue q WHERE q.ready AND q.workflow = w.name AND q.queue = u.name AND q.priority = l.priority
         AND q.tenant_id < l.tenant_id AND q.available_at >= p_floor ORDER BY q.tenant_id LIMIT 1),
      (SELECT true FROM run_queue q WHERE q.ready AND q.workflow = w.name AND q.queue = u.name AND q.priority = l.priority
         AND q.tenant_id > l.tenant_id AND q.available_at >= p_floor ORDER BY q.tenant_id LIMIT 1)) OFFSET 0);
  IF NOT FOUND THEN
    RETURN p_runs;
  END IF;
  v_urgent := ARRAY(SELECT c.id FROM unnest(p_runs) AS c(id) WHERE (SELECT q.priority FROM run_queue q WHERE q.run_id = c.id) < v_priority);
  v_room := cardinality(p_runs) - cardinality(v_urgent);
  v_tenants := next_tenants(p_workflows, p_queues, v_priority, p_last_served ->> v_priority::text, v_room, p_skip_large, p_floor);
  RETURN v_urgent || ARRAY(
    SELECT h.run_id
    FROM unnest(v_tenants) WITH ORDINALITY AS t(name, place),
      (SELECT DISTINCT unnest(p_workflows)) AS w(name), (SELECT DISTINCT unnest(p_queues)) AS u(name),
      LATERAL (SELECT q.run_id, q.run_created_at, q.available_at, q.ctid AS place FROM run_queue q
               WHERE q.ready AND q.workflow = w.name AND q.queue = u.name AND q.priority = v_priority AND q.tenant_id BETWEEN t.name AND t.name
                 AND NOT (p_skip_large AND q.large) AND q.available_at >= p_floor
               ORDER BY q.tenant_id, q.run_created_at, q.available_at LIMIT v_room - cardinality(v_tenants) + 1) h
    ORDER BY row_number() OVER (PARTITION BY t.place ORDER BY h.run_created_at, h.available_at, h.place), t.place LIMIT v_room);
END $$;

-- next_tenants lists up to p_limit tenants that have ready runs, from the one after p_last and wrapping around.
-- Its cost does not grow with the number of tenants.
CREATE OR REPLACE FUNCTION leasehold.next_tenants(
  p_workflows text[], p_queues text[], p_priority integer, p_last text, p_limit integer, p_skip_large boolean, p_floor timestamptz
) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_tenants text[] := '{}';
  v_next    text;
BEGIN
  WHILE cardinality(v_tenants) < p_limit LOOP
    SELECT min(n.tenant_id) INTO v_next FROM unnest(p_workflows) AS w(name), unnest(p_queues) AS u(name), LATERAL (
      SELECT q.tenant_id FROM run_queue q
      WHERE q.ready AND q.workflow = w.name AND q.queue = u.name AND q.priority = p_priority AND NOT (p_skip_large AND q.large)
        AND q.available_at >= p_floor AND q.tenant_id >= coalesce(p_last || chr(1), '')  -- the next possible name
      ORDER BY q.tenant_id LIMIT 1) n;
    EXIT WHEN v_next = v_tenants[1] OR (v_next, p_last) IS NULL;
    IF v_next IS NOT NULL THEN
      v_tenants := v_tenants || v_next;
    END IF;
    p_last := v_next;
  END LOOP;
  RETURN v_tenants;
END $$;
