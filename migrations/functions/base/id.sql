-- Ids of runs, operations and undo steps. A derived id is computed from existing ids, so a replay after a lost write gets the same one.

-- new_run_id returns a time-ordered UUID (RFC 9562 version 7), so that new runs are adjacent in the indexes. Clients
-- cannot choose a run id. The function is inlined.
CREATE OR REPLACE FUNCTION leasehold.new_run_id() RETURNS uuid
LANGUAGE sql VOLATILE AS $$
  SELECT encode(
    set_byte(
      overlay(uuid_send(gen_random_uuid())
              PLACING substring(int8send((extract(epoch FROM clock_timestamp()) * 1000)::bigint) FROM 3)
              FROM 1 FOR 6),
      6, (get_byte(uuid_send(gen_random_uuid()), 6) & 15) | 112),
    'hex')::pg_catalog.uuid
$$;

-- derived_run_id is the id of the run that p_run creates for a task. If a failover loses that write,
-- the replay creates the same run again, so its operations keep their ids. The id has p_run's timestamp.
CREATE OR REPLACE FUNCTION leasehold.derived_run_id(p_run uuid, p_task text) RETURNS uuid
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
BEGIN
  RETURN (left(replace(p_run::text, '-', ''), 13)
          || overlay(left(encode(sha256(uuid_send(p_run) || convert_to(p_task, 'UTF8')), 'hex'), 19) PLACING '8' FROM 4))::uuid;
END $$;

-- retry_run_id derives the id of a run's retry from the run's own id. The result is unique, because a run is retried only once.
-- compensation_run_id does the same for the run's compensation.
CREATE OR REPLACE FUNCTION leasehold.retry_run_id(p_run uuid) RETURNS uuid
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$ SELECT derived_run_id(p_run, 'retry/' || p_run::text) $$;

CREATE OR REPLACE FUNCTION leasehold.compensation_run_id(p_run uuid) RETURNS uuid
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$ SELECT derived_run_id(p_run, 'compensate/' || p_run::text) $$;

-- lineage_of returns the lowest run id with p_run's timestamp, or with p_digit 'f' the highest. A run shares that value
-- with all runs that derived_run_id makes from it, and with unrelated runs of the same millisecond.
CREATE OR REPLACE FUNCTION leasehold.lineage_of(p_run uuid, p_digit text DEFAULT '0') RETURNS uuid
LANGUAGE sql IMMUTABLE AS
$$ SELECT pg_catalog.rpad(pg_catalog.left(pg_catalog.replace(p_run::pg_catalog.text, '-', ''), 13), 32, p_digit)::pg_catalog.uuid $$;

CREATE OR REPLACE FUNCTION leasehold.operation_id_of(p_tenant text, p_run uuid, p_step text, p_version integer) RETURNS text
LANGUAGE sql IMMUTABLE AS
$$ SELECT p_tenant || '/' || p_run::pg_catalog.text || '/' || p_step || '/' || p_version::pg_catalog.text $$;

-- undo_step_id returns the id of the step that undoes an operation. The id does not contain the step's position, because
-- after a restore the same compensation may have other steps before this one.
CREATE OR REPLACE FUNCTION leasehold.undo_step_id(p_operation text, p_step text) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  RETURN left(p_step, 111) || ':' || left(encode(sha256(convert_to(p_operation, 'UTF8')), 'hex'), 16);
END $$;
