-- The group roles. Login roles are created by the operator and are members of
-- exactly one of them; none has a table-level write privilege. Everything is
-- owned by a role that nobody can log in as.
--
-- Idempotent. Run by the migrator: a superuser, or the database's owner with the
-- privileges in docs/operations/database.md.

DO $roles$
DECLARE
  v_role    text;
  v_missing text[] := '{}';  -- statements for an administrator to run
  v_hint    text := '';
BEGIN
  FOREACH v_role IN ARRAY ARRAY[
    'leasehold_owner', 'leasehold_worker', 'leasehold_dispatcher', 'leasehold_reconciler',
    'leasehold_operator', 'leasehold_callback', 'leasehold_auditor', 'leasehold_submitter'
  ] LOOP
    CONTINUE WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = v_role);
    BEGIN
      EXECUTE format('CREATE ROLE %I NOLOGIN NOSUPERUSER NOCREATEDB NOCREATEROLE NOREPLICATION NOBYPASSRLS', v_role);
    EXCEPTION WHEN unique_violation OR duplicate_object THEN
      NULL;  -- roles belong to the server, and another database is being installed
    WHEN insufficient_privilege THEN
      RAISE insufficient_privilege USING MESSAGE =
        format('role %1$I lacks privileges; as an administrator, run: ALTER ROLE %1$I CREATEROLE;', current_user);
    END;
  END LOOP;

  -- The migrator becomes the owner with SET ROLE. From PostgreSQL 16 on, a role's
  -- creator gets ADMIN on it, and not SET.
  IF NOT pg_has_role(current_user, 'leasehold_owner',
       CASE WHEN current_setting('server_version_num')::integer >= 160000 THEN 'SET' ELSE 'MEMBER' END) THEN
    BEGIN
      EXECUTE format('GRANT leasehold_owner TO %I', current_user);
    EXCEPTION WHEN unique_violation THEN
      NULL;  -- as above
    WHEN insufficient_privilege THEN
      v_missing := v_missing || format('GRANT leasehold_owner TO %I;', current_user);
    END;
  END IF;

  -- The watchdog ends backends whose frozen clients hold row locks. It must see and
  -- signal sessions of other roles. From PostgreSQL 16 on, granting a role needs ADMIN on it.
  FOREACH v_role IN ARRAY ARRAY['pg_signal_backend', 'pg_read_all_stats'] LOOP
    CONTINUE WHEN current_setting('leasehold.without_watchdog', true) = 'on' OR pg_has_role('leasehold_owner', v_role, 'USAGE');
    -- pg_monitor includes pg_read_all_stats.
    IF v_role = 'pg_read_all_stats' AND NOT pg_has_role(v_role, 'MEMBER WITH ADMIN OPTION')
       AND pg_has_role('pg_monitor', 'MEMBER WITH ADMIN OPTION') THEN
      v_role := 'pg_monitor';
    END IF;
    BEGIN
      EXECUTE format('GRANT %I TO leasehold_owner', v_role);
    EXCEPTION WHEN unique_violation THEN
      NULL;  -- as above
    WHEN insufficient_privilege THEN
      v_missing := v_missing || format('GRANT %I TO %I WITH ADMIN OPTION;', v_role, current_user);
      v_hint := ' (if the service does not allow granting predefined roles, use --without-watchdog)';
    END;
  END LOOP;

  IF NOT has_database_privilege(current_database(), 'CREATE') THEN
    v_missing := v_missing || format('GRANT CREATE ON DATABASE %I TO %I;', current_database(), current_user);
  END IF;
  IF cardinality(v_missing) > 0 THEN
    RAISE insufficient_privilege USING MESSAGE =
      format('role %I lacks privileges; as an administrator, run: %s', current_user, array_to_string(v_missing, ' ')) || v_hint;
  END IF;
END
$roles$;

CREATE SCHEMA IF NOT EXISTS leasehold AUTHORIZATION leasehold_owner;
REVOKE ALL ON SCHEMA leasehold FROM PUBLIC;
GRANT USAGE ON SCHEMA leasehold TO
  leasehold_worker, leasehold_dispatcher, leasehold_reconciler,
  leasehold_operator, leasehold_callback, leasehold_auditor, leasehold_submitter;

-- Per-schema default privileges cannot take away what PUBLIC gets by default;
-- per-role ones can.
ALTER DEFAULT PRIVILEGES FOR ROLE leasehold_owner REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
