-- +goose Up

-- Types that the SQL functions pass to each other. No table stores them.

-- A lease and its run, as they are under their locks (run/fence.sql).
CREATE TYPE leasehold.locked_run AS (
  lease leasehold.worker_leases, status text, revision bigint, tenant_id text, priority integer,
  deadline timestamptz, resumed_from uuid
);

-- One protected write (run/commit.sql). Its payload stays in the call's array, at index item, because
-- each unnest of this type would copy it.
CREATE TYPE leasehold.run_write AS (
  item         integer,  -- its position in the call
  run_id       uuid,
  owner        text,
  epoch        bigint,
  expected     bigint,
  call_id      uuid,
  kind         text,
  step_id      text,
  ttl_ms       bigint,   -- renews the lease, unless it is null
  delay_ms     bigint,   -- when a parked or retried run is due
  action       text,     -- entry_action of kind and step_id
  awaits       text[],   -- the operations that a park waits for
  run          leasehold.locked_run
);

-- An operation that the write number item registers.
CREATE TYPE leasehold.new_operation AS (
  item           integer,
  operation_id   text,
  step_id        text,
  effect_version integer,
  tool_name      text,
  request_digest text,
  request_body   jsonb,
  capabilities   jsonb,
  hold           text,
  run_id         uuid,
  epoch          bigint,
  lane           text
);

-- The operations and events that the park number item still waits for.
CREATE TYPE leasehold.open_wait AS (item integer, keys text[]);

-- Why the write number item is refused.
CREATE TYPE leasehold.refusal AS (item integer, outcome text);

-- What a worker learns when it acquires a run (run/acquire.sql).
CREATE TYPE leasehold.acquired_run AS (
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz
);

-- A lane that has work (operation/lane.sql): the time of its oldest operation, and whether that
-- operation has a resource.
CREATE TYPE leasehold.open_lane AS (name text COLLATE "C", head timestamptz, keyed boolean);

-- The operations that a claim has locked for one tool, each with the lane whose turn it was and
-- that lane's head, and the resources that the claim has tried.
CREATE TYPE leasehold.claim_batch AS (ids text[], lanes text[], heads timestamptz[], resources text[]);

-- What a dispatcher learns when it claims an operation (operation/claim.sql).
CREATE TYPE leasehold.claimed_operation AS (
  operation_id text, revision bigint, run_id uuid, step_id text, effect_version integer, tool_name text,
  request_digest text, attempts integer, first_send_at timestamptz, remote_id text, prepared_at timestamptz,
  waited_ms bigint, registered_incarnation bigint, registered_epoch bigint, request_body jsonb, capabilities jsonb,
  lane text, lane_head timestamptz
);

-- What a dispatcher or reconciler reports about an operation that it holds.
CREATE TYPE leasehold.operation_result AS (
  item         integer,
  operation_id text,
  owner        text,
  revision     bigint,
  call_id      uuid,
  digest       text,
  status       text,
  remote_id    text,
  result       jsonb,
  basis        text,
  evidence     jsonb,
  attention    text,    -- why an unknown operation needs manual review
  next_ms      bigint,  -- when it is due again
  resolved_by  text
);

-- A row of operation_intents that is about to be inserted (operation/repeat.sql).
CREATE TYPE leasehold.new_intent AS (
  operation_id text, tenant_id text, tool_name text, intent text, turn integer, follows text,
  compensable boolean, undoes boolean, hold text
);
