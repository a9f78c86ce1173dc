-- Variants of a single-run commit. Each function adds one check, to measure its
-- cost. Only the benchmark uses them.
CREATE SCHEMA fence;

-- No fence: compare and set.
CREATE FUNCTION fence.cas(p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid, p_payload jsonb, p_ttl_ms bigint)
RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  UPDATE agent_runs r SET revision = r.revision + 1, checkpoint = p_payload, updated_at = clock_timestamp()
  WHERE r.run_id = p_run AND r.revision = p_expected AND r.status = 'running';
  RETURN FOUND;
END $$;

-- Lock, then check in a later statement, then write.
CREATE FUNCTION fence.fenced(p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid, p_payload jsonb, p_ttl_ms bigint)
RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  v_at timestamptz;
  v_lease worker_leases;
  v_run agent_runs;
BEGIN
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  v_at := clock_timestamp();
  SELECT * INTO v_lease FROM worker_leases l WHERE l.run_id = p_run;
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = p_run;
  IF v_lease.owner IS DISTINCT FROM p_owner OR v_lease.epoch IS DISTINCT FROM p_epoch OR v_lease.expires_at <= v_at
     OR v_run.status <> 'running' OR v_run.revision <> p_expected THEN
    RETURN false;
  END IF;
  UPDATE agent_runs r SET revision = r.revision + 1, checkpoint = p_payload, updated_at = v_at WHERE r.run_id = p_run;
  RETURN true;
END $$;

-- The lease is renewed by the write.
CREATE FUNCTION fence.renewing(p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid, p_payload jsonb, p_ttl_ms bigint)
RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  v_at timestamptz;
  v_lease worker_leases;
  v_run agent_runs;
BEGIN
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  v_at := clock_timestamp();
  SELECT * INTO v_lease FROM worker_leases l WHERE l.run_id = p_run;
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = p_run;
  IF v_lease.owner IS DISTINCT FROM p_owner OR v_lease.epoch IS DISTINCT FROM p_epoch OR v_lease.expires_at <= v_at
     OR v_run.status <> 'running' OR v_run.revision <> p_expected THEN
    RETURN false;
  END IF;
  UPDATE agent_runs r SET revision = r.revision + 1, checkpoint = p_payload, updated_at = v_at WHERE r.run_id = p_run;
  UPDATE worker_leases l SET expires_at = v_at + p_ttl_ms * interval '1 millisecond', updated_at = v_at
  WHERE l.run_id = p_run;
  RETURN true;
END $$;

-- The gate is read after the first lock.
CREATE FUNCTION fence.gated(p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid, p_payload jsonb, p_ttl_ms bigint)
RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  v_at timestamptz;
  v_lease worker_leases;
  v_run agent_runs;
BEGIN
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  v_at := clock_timestamp();
  SELECT * INTO v_lease FROM worker_leases l WHERE l.run_id = p_run;
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = p_run;
  IF v_lease.owner IS DISTINCT FROM p_owner OR v_lease.epoch IS DISTINCT FROM p_epoch OR v_lease.expires_at <= v_at
     OR v_run.status <> 'running' OR v_run.revision <> p_expected THEN
    RETURN false;
  END IF;
  UPDATE agent_runs r SET revision = r.revision + 1, checkpoint = p_payload, updated_at = v_at WHERE r.run_id = p_run;
  UPDATE worker_leases l SET expires_at = v_at + p_ttl_ms * interval '1 millisecond', updated_at = v_at
  WHERE l.run_id = p_run;
  RETURN true;
END $$;

-- The payload is a row of the journal.
CREATE FUNCTION fence.journaled(p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid, p_payload jsonb, p_ttl_ms bigint)
RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  v_at timestamptz;
  v_lease worker_leases;
  v_run agent_runs;
BEGIN
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  v_at := clock_timestamp();
  SELECT * INTO v_lease FROM worker_leases l WHERE l.run_id = p_run;
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = p_run;
  IF v_lease.owner IS DISTINCT FROM p_owner OR v_lease.epoch IS DISTINCT FROM p_epoch OR v_lease.expires_at <= v_at
     OR v_run.status <> 'running' OR v_run.revision <> p_expected THEN
    RETURN false;
  END IF;
  INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
  VALUES (p_run, p_expected + 1, 'step', 's', p_payload, p_owner, p_epoch, p_call, v_at);
  UPDATE agent_runs r SET revision = r.revision + 1, updated_at = v_at WHERE r.run_id = p_run;
  UPDATE worker_leases l SET expires_at = v_at + p_ttl_ms * interval '1 millisecond', updated_at = v_at
  WHERE l.run_id = p_run;
  RETURN true;
END $$;

-- A repeated call is recognised before the lease is checked.
CREATE FUNCTION fence.recognised(p_run uuid, p_owner text, p_epoch bigint, p_expected bigint, p_call uuid, p_payload jsonb, p_ttl_ms bigint)
RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, leasehold, pg_temp SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  v_at timestamptz;
  v_lease worker_leases;
  v_run agent_runs;
BEGIN
  PERFORM FROM worker_leases l WHERE l.run_id = p_run FOR NO KEY UPDATE;
  PERFORM enter_gate(false);
  PERFORM FROM agent_runs r WHERE r.run_id = p_run FOR NO KEY UPDATE;
  v_at := clock_timestamp();
  PERFORM FROM run_journal j WHERE j.run_id = p_run AND j.revision = p_expected + 1 AND j.call_id = p_call;
  IF FOUND THEN
    RETURN true;
  END IF;
  SELECT * INTO v_lease FROM worker_leases l WHERE l.run_id = p_run;
  SELECT * INTO v_run FROM agent_runs r WHERE r.run_id = p_run;
  IF v_lease.owner IS DISTINCT FROM p_owner OR v_lease.epoch IS DISTINCT FROM p_epoch OR v_lease.expires_at <= v_at
     OR v_run.status <> 'running' OR v_run.revision <> p_expected THEN
    RETURN false;
  END IF;
  INSERT INTO run_journal (run_id, revision, kind, step_id, payload, owner, epoch, call_id, created_at)
  VALUES (p_run, p_expected + 1, 'step', 's', p_payload, p_owner, p_epoch, p_call, v_at);
  UPDATE agent_runs r SET revision = r.revision + 1, updated_at = v_at WHERE r.run_id = p_run;
  UPDATE worker_leases l SET expires_at = v_at + p_ttl_ms * interval '1 millisecond', updated_at = v_at
  WHERE l.run_id = p_run;
  RETURN true;
END $$;
