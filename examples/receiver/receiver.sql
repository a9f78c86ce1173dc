-- The receiver's database: its resources, and the state that fences its senders.

CREATE TABLE vms (
    id   text PRIMARY KEY,
    cpus integer NOT NULL CHECK (cpus > 0)
);

-- The history of changes, in order.
CREATE TABLE vm_changes (
    change       bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    vm           text NOT NULL REFERENCES vms,
    cpus         integer NOT NULL,
    operation_id text NOT NULL UNIQUE,
    run_id       uuid NOT NULL,
    epoch        bigint NOT NULL
);

-- One record for each executed operation, so that a resend is detected.
CREATE TABLE leasehold_effects (
    operation_id text PRIMARY KEY,
    run_id       uuid NOT NULL,
    step_id      text NOT NULL,
    tool         text NOT NULL,
    digest       text NOT NULL,
    result       jsonb,
    recorded_at  timestamptz NOT NULL DEFAULT clock_timestamp()
);

-- The high-water mark of each resource. Older fences are rejected.
CREATE TABLE high_water (
    resource    text NOT NULL,
    run_id      uuid NOT NULL,
    incarnation bigint NOT NULL,
    epoch       bigint NOT NULL,
    retired     boolean NOT NULL DEFAULT false,  -- superseded by another run
    changed_at  timestamptz NOT NULL DEFAULT clock_timestamp(),
    PRIMARY KEY (resource, run_id)
);

CREATE FUNCTION advance_high_water(r text, i bigint, run uuid, e bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    -- Serialize per resource. Later statements see the previous holder's commit.
    PERFORM pg_advisory_xact_lock(hashtextextended('high_water ' || r, 0));
    IF EXISTS (SELECT FROM high_water h WHERE h.resource = r AND h.incarnation > i) THEN
        RAISE EXCEPTION 'late: incarnation % of the ledger is over', i;
    ELSIF EXISTS (SELECT FROM high_water h WHERE h.resource = r AND h.run_id = run
                  AND h.incarnation = i AND h.epoch > e) THEN
        RAISE EXCEPTION 'late: epoch % of run % is over', e, run;
    ELSIF EXISTS (SELECT FROM high_water h WHERE h.resource = r AND h.run_id = run AND h.retired) THEN
        RAISE EXCEPTION 'late: run % was followed by another', run;
    END IF;
    -- Omit this UPDATE if several tasks share the resource.
    UPDATE high_water h SET retired = true WHERE h.resource = r AND h.run_id <> run AND NOT h.retired;
    INSERT INTO high_water AS h (resource, run_id, incarnation, epoch) VALUES (r, run, i, e)
    ON CONFLICT (resource, run_id) DO UPDATE SET incarnation = i, epoch = e, changed_at = clock_timestamp();
END $$;

-- The effect. The record, the high-water mark and the change commit together.
-- The tool inserts the record before it calls this function.
CREATE FUNCTION resize_vm(incarnation bigint, run uuid, epoch bigint, operation text, request jsonb) RETURNS jsonb
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM advance_high_water('vm ' || (request ->> 'vm'), incarnation, run, epoch);
    UPDATE vms SET cpus = (request ->> 'cpus')::integer WHERE id = request ->> 'vm';
    IF NOT FOUND THEN
        RAISE EXCEPTION 'no VM %', request ->> 'vm';
    END IF;
    INSERT INTO vm_changes (vm, cpus, operation_id, run_id, epoch)
    VALUES (request ->> 'vm', (request ->> 'cpus')::integer, operation, run, epoch);
    RETURN request;
END $$;
