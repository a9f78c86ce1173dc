-- The functions that applications call (docs/guides/transactions.md). Their parameter names are public.
--
-- submit_task and signal_task run in the application's transaction, which may stay open for any
-- time. So they only insert, keep no lock on an existing row, and send no notification, which
-- would serialise the application's commits.

-- enter_gate_with_snapshot replaces enter_gate at REPEATABLE READ and SERIALIZABLE, for a
-- caller that only inserts.
CREATE OR REPLACE FUNCTION leasehold.enter_gate_with_snapshot() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  g database_gate;
BEGIN
  -- Locking the row raises a serialisation failure if the gate has changed since the snapshot.
  -- Rolling the block back releases the lock.
  BEGIN
    SELECT * INTO STRICT g FROM database_gate FOR SHARE;
    RAISE raise_exception;
  EXCEPTION WHEN raise_exception THEN
    NULL;
  END;
  PERFORM require_known_database();
  IF g.state = 'closed' THEN
    RAISE EXCEPTION 'the database gate is closed: %', g.reason USING ERRCODE = 'LH001';
  END IF;
  IF g.durability = 'synchronous' AND current_setting('synchronous_standby_names') = '' THEN
    RAISE EXCEPTION 'synchronous durability is unavailable: %', standby_problem() USING ERRCODE = 'LH001';
  END IF;
  PERFORM commit_durably();
END $$;

-- enter_gate_as_application admits an application's transaction at any isolation level.
CREATE OR REPLACE FUNCTION leasehold.enter_gate_as_application() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  -- This advisory lock marks the transaction as an open submission. It is taken before the gate is read, so that whoever
  -- closes the gate can find every transaction that was admitted.
  PERFORM pg_advisory_xact_lock_shared(1818784610, 1);
  IF current_setting('transaction_isolation') = 'read committed' THEN
    PERFORM enter_gate(false);
  ELSE
    PERFORM enter_gate_with_snapshot();
  END IF;
  -- Leasehold sets this timeout on the logins of its runtime roles, so turn it off for such a login. A timeout that an
  -- application has set on its own login stays in force.
  IF current_setting('idle_in_transaction_session_timeout') <> '0' THEN
    PERFORM set_config('idle_in_transaction_session_timeout', '0', true) FROM runtime_roles(quote_ident(session_user)::regrole, '');
  END IF;
END $$;

-- submit_task creates a task. If the id exists with the same definition, it returns that task's active run. If the
-- definition differs, it raises an error, so that a caller cannot overlook the conflict and commit. NULL in an optional
-- argument selects its default.
CREATE OR REPLACE FUNCTION leasehold.submit_task(
  task_id text, workflow text, input jsonb DEFAULT NULL, tenant_id text DEFAULT NULL, queue text DEFAULT NULL,
  priority bigint DEFAULT NULL, max_attempts bigint DEFAULT NULL, deadline timestamptz DEFAULT NULL,
  available_at timestamptz DEFAULT NULL, labels jsonb DEFAULT NULL, traceparent text DEFAULT NULL,
  concurrency_key text DEFAULT NULL, concurrency_limit bigint DEFAULT NULL,
  OUT run_id uuid, OUT existed boolean
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_years   tstzrange := '(0001-01-01Z,10000-01-01Z)';
  v_input   text;
  v_outcome text;
BEGIN
  tenant_id := coalesce(nullif(tenant_id, ''), 'default');
  queue := coalesce(nullif(queue, ''), 'default');
  priority := coalesce(priority, 0);
  max_attempts := coalesce(nullif(max_attempts, 0), 10);
  labels := coalesce(nullif(labels, 'null'), '{}');
  traceparent := nullif(traceparent, '');
  concurrency_key := nullif(concurrency_key, '');
  concurrency_limit := coalesce(nullif(concurrency_limit, 0), CASE WHEN concurrency_key IS NOT NULL THEN 1 END);
  PERFORM
    require_field('task_id', is_printable(task_id, 200), 'must be 1 to 200 bytes of printable text'),
    -- Refuse the ids that Leasehold generates itself. A worker or reconciler that inserted the same id would block until the
    -- application's transaction ended. See reservedIDs in internal/control.
    require_field('task_id', task_id !~ '^(compensate/|child/[0-9a-f-]{36}/|schedule/.+/[0-9T:-]{19}Z$|schedule/[^/]+/trigger/|mcp-call/[0-9a-f]{32}/)',
                  'has a form that is reserved for compensations, children, schedules and MCP calls'),
    require_field('task_id', task_id NOT IN ('.', '..', '/'), 'cannot be ., .. or /, which have another meaning in a URL'),
    require_field('queue', queue NOT IN ('.', '..', '/'), 'cannot be ., .. or /, which have another meaning in a URL'),
    require_field('workflow', is_printable(workflow, 1000), 'must be 1 to 1000 bytes of printable text'),
    require_field('queue', is_printable(queue, 1000), 'must be 1 to 1000 bytes of printable text'),
    require_field('tenant_id', tenant_id ~ '^[A-Za-z0-9._:-]{1,63}$', 'must have 1 to 63 characters from A-Z, a-z, 0-9 and ._:-'),
    require_field('priority', priority BETWEEN -2147483648 AND 2147483647, 'must be between -2147483648 and 2147483647'),
    require_field('max_attempts', max_attempts BETWEEN 1 AND 1000000, 'must be between 1 and 1000000'),
    require_field('concurrency_key', concurrency_key IS NULL OR is_printable(concurrency_key, 200), 'must be 1 to 200 bytes of printable text'),
    require_field('concurrency_limit', concurrency_limit IS NULL OR concurrency_key IS NOT NULL, 'needs a concurrency_key'),
    require_field('concurrency_limit', coalesce(concurrency_limit, 1) BETWEEN 1 AND 10000, 'must be between 1 and 10000'),
    require_field('deadline', deadline <@ v_years IS NOT FALSE, 'must be in the years 1 to 9999'),
    require_field('available_at', available_at <@ v_years IS NOT FALSE, 'must be in the years 1 to 9999'),
    require_field('traceparent', traceparent ~ '^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$' IS NOT FALSE, 'must be a W3C traceparent of version 00'),
    require_field('input.steps', workflow <> 'plan' OR jsonb_typeof(input -> 'steps') = 'array', 'must be a list of steps'),
    require_field('labels', jsonb_typeof(labels) = 'object', 'must be a JSON object');
  PERFORM
    require_field('labels', l.n <= 32, 'has more than 32 entries'),
    require_field('labels', l.key ~ '^[A-Za-z0-9._:/-]{1,63}$',
                  format('key "%s" must have 1 to 63 characters from A-Z, a-z, 0-9 and ._:/-', left(l.key, 70))),
    require_field('labels', jsonb_typeof(labels -> l.key) = 'string' AND is_printable(l.value, 200) AND l.value !~ '^ |,| $',
                  format('value of "%s" must be 1 to 200 bytes of printable text, without commas or surrounding spaces', l.key))
  FROM jsonb_each_text(labels) WITH ORDINALITY l(key, value, n);
  v_input := canonical_input(coalesce(input, 'null'));

  PERFORM enter_gate_as_application();

  PERFORM require_encrypted(ARRAY[task_id], ARRAY[workflow], ARRAY[v_input::jsonb]);
  SELECT c.outcome, c.run_id INTO v_outcome, run_id
  FROM insert_tasks(ARRAY[task_id], ARRAY[tenant_id], ARRAY[workflow], ARRAY[queue], ARRAY[v_input::jsonb],
    ARRAY[definition_digest(tenant_id, workflow, queue, priority, max_attempts, deadline, v_input, concurrency_key, concurrency_limit)],
    ARRAY[priority::integer], ARRAY[max_attempts::integer], ARRAY[deadline], ARRAY[available_at], ARRAY[traceparent],
    session_user::text COLLATE "default", ARRAY[labels], ARRAY[concurrency_key], ARRAY[concurrency_limit::integer]) c;
  IF v_outcome = 'conflict' THEN
    RAISE unique_violation USING MESSAGE = format('task_id: task "%s" exists with a different definition', task_id), COLUMN = 'task_id';
  END IF;
  existed := v_outcome = 'exists';
END $$;
GRANT EXECUTE ON FUNCTION leasehold.submit_task TO leasehold_submitter, leasehold_operator;

-- signal_task accepts a signal for a task's active run. The signal is delivered after the commit (events/signal_delivery.sql).
-- The checks here take no lock, so the delivery checks the deduplication key again. A refusal is an error, so that a caller
-- cannot overlook it and commit.
CREATE OR REPLACE FUNCTION leasehold.signal_task(
  task_id text, name text, data jsonb DEFAULT NULL, key text DEFAULT NULL, OUT run_id uuid, OUT duplicate boolean
)
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
#variable_conflict use_variable
DECLARE
  v_live      boolean;
  v_same      boolean;
  v_pending   bigint := 0;
  v_submitter boolean := NOT pg_has_role(session_user, 'leasehold_operator', 'MEMBER');
BEGIN
  key := nullif(key, '');
  PERFORM
    require_field('task_id', is_printable(task_id, 1000), 'must be 1 to 1000 bytes of printable text'),
    require_field('name', name ~ '^[A-Za-z0-9._:-]{1,128}$', 'must have 1 to 128 characters from A-Z, a-z, 0-9 and ._:-'),
    require_field('key', key IS NULL OR is_printable(key, 1000), 'must be 1 to 1000 bytes of printable text');
  data := canonical_signal_data(coalesce(data, 'null'));
  PERFORM enter_gate_as_application();

  SELECT t.active_run_id, EXISTS (SELECT FROM worker_leases l WHERE l.run_id = t.active_run_id) INTO run_id, v_live
  FROM agent_tasks t WHERE t.task_id = task_id;
  IF NOT FOUND THEN
    RAISE no_data_found USING MESSAGE = format('task_id: task "%s" does not exist', task_id), COLUMN = 'task_id';
  END IF;
  -- Skip pending_signals at SERIALIZABLE. Transactions that read and then insert into it would abort each other, whatever their tasks.
  IF current_setting('transaction_isolation') <> 'serializable' THEN
    SELECT p.total, p.same INTO v_pending, v_same FROM pending_like(task_id, run_id, name, key, data) p;
  END IF;
  -- Delivery moves a signal from pending_signals to run_events. Reading them in that order finds it in at least one.
  v_same := coalesce(repeats_signal(task_id, run_id, name, key, data), v_same);
  duplicate := v_same IS NOT NULL;
  IF v_same THEN
    RETURN;
  ELSIF duplicate THEN
    RAISE unique_violation USING MESSAGE = format('key: "%s" was used with other data', key), COLUMN = 'key';
  ELSIF NOT v_live THEN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('task_id: task "%s" has ended', task_id), COLUMN = 'task_id';
  ELSIF v_pending + (SELECT count(*) FROM run_events e WHERE e.run_id = run_id AND e.name = name AND NOT e.received) >= 10000 THEN
    RAISE program_limit_exceeded USING MESSAGE = format('name: the run has 10,000 unreceived signals named "%s"', name), COLUMN = 'name';
  END IF;
  INSERT INTO pending_signals (task_id, run_id, name, key, data, sender, from_submitter)
  VALUES (task_id, run_id, name, key, data, sender_label(session_user::text, v_submitter), v_submitter);
  PERFORM write_audit(session_user::text COLLATE "default", 'signal', task_id, run_id, NULL, '', jsonb_build_object('name', name));
END $$;
GRANT EXECUTE ON FUNCTION leasehold.signal_task TO leasehold_submitter, leasehold_operator;

-- canonical_signal_data gives a signal's data the form and the limits that pkg/store gives it.
CREATE OR REPLACE FUNCTION leasehold.canonical_signal_data(p_data jsonb) RETURNS jsonb
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
DECLARE
  v_text text;
BEGIN
  BEGIN
    v_text := canonical_input(p_data);
  EXCEPTION WHEN SQLSTATE 'LH003' THEN
    PERFORM require_field('data', false, replace(substr(SQLERRM, length('input: ') + 1), '16 MiB', '1 MiB'));
  END;
  PERFORM require_field('data', octet_length(v_text) <= 1 << 20, 'exceeds the limit of 1 MiB');
  RETURN v_text::jsonb;
END $$;

-- task_result returns the state of a task's active run, or no row for an unknown task. It reads the task and the run in
-- one statement, because the run can be replaced or archived at any time. For a purged task, result and failure are
-- null.
CREATE OR REPLACE FUNCTION leasehold.task_result(task_id text) RETURNS TABLE (run_id uuid, status text, result jsonb, failure jsonb)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY
    SELECT t.active_run_id, r.status, masked(t.task_id, r.result), masked(t.task_id, r.failure)
    FROM agent_tasks t CROSS JOIN LATERAL (
      SELECT x.status, x.result, x.failure FROM all_runs x WHERE x.run_id = t.active_run_id
      UNION ALL SELECT t.purged_status, NULL, NULL WHERE t.purged_at IS NOT NULL LIMIT 1) r
    WHERE t.task_id = task_result.task_id;
END $$;
GRANT EXECUTE ON FUNCTION leasehold.task_result TO leasehold_submitter, leasehold_operator, leasehold_auditor;
