-- The audit log.

-- require_reason rejects an operator action that has no reason for the audit log.
CREATE OR REPLACE FUNCTION leasehold.require_reason(p_reason text) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF coalesce(p_reason, '') = '' THEN
    RAISE EXCEPTION 'reason must be given' USING ERRCODE = 'LH003';
  END IF;
END $$;

-- commit_durably makes this transaction's commit wait for the disk and the standby, even if the client has weakened
-- synchronous_commit. It uses set_config, because a function's SET clause is undone on return, before the commit.
CREATE OR REPLACE FUNCTION leasehold.commit_durably() RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') IN ('off', 'local');
END $$;

-- insert_audit records an action in the audit log, and makes the transaction durable. p_automatic
-- marks a cancel, retry, purge or forget that no operator has ordered.
CREATE OR REPLACE FUNCTION leasehold.insert_audit(
  p_actor text, p_action text, p_task text, p_run uuid, p_operation text, p_reason text, p_detail jsonb, p_automatic boolean
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  IF coalesce(p_actor, '') = '' THEN
    RAISE EXCEPTION 'actor must be given' USING ERRCODE = 'LH003';
  END IF;
  PERFORM commit_durably();
  INSERT INTO audit_log (actor, database_role, action, task_id, run_id, operation_id, reason, detail, automatic)
  VALUES (p_actor, session_user, p_action, p_task, p_run, p_operation, coalesce(p_reason, ''), p_detail, p_automatic);
END $$;

-- write_audit is insert_audit with p_automatic set to false.
CREATE OR REPLACE FUNCTION leasehold.write_audit(
  p_actor text, p_action text, p_task text, p_run uuid, p_operation text, p_reason text, p_detail jsonb
) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  PERFORM insert_audit(p_actor, p_action, p_task, p_run, p_operation, p_reason, p_detail, false);
END $$;

-- is_automatic reads audit_log.automatic. For an entry that was written before the column existed, it infers the value
-- from the action and the actor's name. It is inlined.
CREATE OR REPLACE FUNCTION leasehold.is_automatic(p_automatic boolean, p_action text, p_actor text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
  SELECT coalesce(p_automatic, (p_action IN ('purge','forget') AND p_actor = 'reconciler')
    OR (p_action = 'retry' AND p_actor ~ '^run [0-9a-f-]{36}$') OR (p_action = 'cancel' AND p_actor = 'parent run'))
$$;

-- is_reconciler reports whether the caller has the reconciler role and the actor name p_own. Both are needed: an operator
-- could use that name, and one login may have all roles.
CREATE OR REPLACE FUNCTION leasehold.is_reconciler(p_actor text, p_own text DEFAULT 'reconciler') RETURNS boolean
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN p_actor = p_own AND pg_has_role(session_user, 'leasehold_reconciler', 'MEMBER');
END $$;

-- has_actor and with_actor work on a list of actors, one per line. A null list stays null.
CREATE OR REPLACE FUNCTION leasehold.has_actor(p_actors text, p_actor text) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT strpos(chr(10) || p_actors || chr(10), chr(10) || p_actor || chr(10)) > 0 $$;

CREATE OR REPLACE FUNCTION leasehold.with_actor(p_actors text, p_actor text) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT CASE WHEN leasehold.has_actor(p_actors, p_actor) THEN p_actors ELSE p_actors || chr(10) || p_actor END $$;

CREATE OR REPLACE FUNCTION leasehold.same_person(p_one text, p_other text) RETURNS boolean
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT coalesce(lower(btrim(p_one)) = lower(btrim(p_other)), true) $$;
