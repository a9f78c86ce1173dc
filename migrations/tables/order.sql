-- Pauses, limits and concurrency keys.

-- Calls --------------------------------------------------------------------

-- The pause of a tool or pattern, which stops the claims of all dispatchers (order/tool_pause.sql). A refused connection or
-- a Retry-After header starts one, and so can an operator.
-- Writers: dispatchers, reconcilers, operators.
CREATE TABLE leasehold.tool_state (
  tool_name    text COLLATE "C" PRIMARY KEY,
  paused_until timestamptz NOT NULL,
  reason       text NOT NULL,
  -- When an operator paused the tool. Null if the pause is a sender's.
  held_at      timestamptz,
  updated_at   timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- The start of the current or last series of pauses (outage_start).
  down_since   timestamptz NOT NULL DEFAULT now()
) WITH (fillfactor = 50);

-- The tenants whose calls to a tool or pattern are paused, or are being probed with one call at a time
-- (order/tenant_pause.sql).
-- Writers: dispatchers, reconcilers, operators.
CREATE TABLE leasehold.tenant_pauses (
  tool_name    text COLLATE "C" NOT NULL,
  -- '' stands for the whole tool.
  tenant_id    text COLLATE "C" NOT NULL,
  paused_until timestamptz NOT NULL,
  reason       text NOT NULL,
  -- The probe: the operation that was claimed last after the pause.
  probe_id     text COLLATE "C",
  -- As in tool_state.
  down_since   timestamptz NOT NULL DEFAULT now(),
  -- The last three columns apply if the oldest calls are suspects, which may be bad requests (order/outage.sql).
  -- How many claims in a row have taken the newest calls. Null if there are no suspects.
  newest_turns integer,
  -- When a claim last took a call.
  turn_at      timestamptz,
  -- Whether a new call has got a response since the last pause.
  responds     boolean NOT NULL DEFAULT false,
  PRIMARY KEY (tenant_id, tool_name)
) WITH (fillfactor = 50);

-- The last resend of a repeatable call that was granted since a pause (order/resend_probe.sql). The key is that of the pause.
-- Writers: reconcilers.
CREATE TABLE leasehold.resend_probes (
  tool_name    text COLLATE "C" NOT NULL,
  -- '' stands for the whole tool.
  tenant_id    text COLLATE "C" NOT NULL,
  operation_id text COLLATE "C" NOT NULL,
  granted_at   timestamptz NOT NULL,
  PRIMARY KEY (tool_name, tenant_id)
);

-- When a resend of a repeatable call has last succeeded, to within half a second (order/resend_probe.sql).
-- Writers: reconcilers.
CREATE TABLE leasehold.resend_successes (
  tenant_id    text COLLATE "C" NOT NULL,
  tool_name    text COLLATE "C" NOT NULL,
  succeeded_at timestamptz NOT NULL,
  PRIMARY KEY (tenant_id, tool_name)
) WITH (fillfactor = 50);

-- The use of a tool's fleet-wide limits (order/tool_limit.sql). The limits themselves are configuration.
-- Writers: dispatchers, reconcilers.
CREATE TABLE leasehold.tool_usage (
  tool_name      text COLLATE "C" PRIMARY KEY,
  -- The token bucket at counted_at. Null means that it is full.
  tokens         double precision,
  counted_at     timestamptz,
  -- The resends that may be in flight, and the reconcile_owner of each.
  resend_ids     text[] NOT NULL DEFAULT '{}',
  resend_owners  text[] NOT NULL DEFAULT '{}',
  -- Until then, claims leave room for one resend that a limit has refused.
  reserved_until timestamptz
) WITH (fillfactor = 20);

-- A tenant's token bucket for a tool with fleet.tenant_rate (order/tenant_rate.sql). Without a row, the bucket is full and
-- no call is throttled.
-- Writers: dispatchers, reconcilers.
CREATE TABLE leasehold.tenant_usage (
  tool_name      text COLLATE "C" NOT NULL,
  tenant_id      text COLLATE "C" NOT NULL,
  -- The bucket at counted_at.
  tokens         double precision NOT NULL,
  counted_at     timestamptz NOT NULL,
  -- Until then, claims leave a token for a resend that the limit has refused.
  reserved_until timestamptz,
  -- When a claim next returns throttled calls to their lanes, or deletes the row.
  due_at         timestamptz NOT NULL,
  PRIMARY KEY (tool_name, tenant_id)
) WITH (fillfactor = 50);
-- The tenants of a tool that are due (unthrottle_due_tenants).
CREATE INDEX tenant_usage_due_idx ON leasehold.tenant_usage (tool_name, due_at);

-- The limit that a dispatcher last reported as holding a tool back. The console and waiting_calls read it, but no claim does.
-- Writers: dispatchers.
CREATE TABLE leasehold.tool_bottlenecks (
  tool_name  text COLLATE "C" PRIMARY KEY,
  limited_by text NOT NULL CHECK (limited_by IN ('slots','rate','dispatcher.slots','fleet.slots','fleet.rate')),
  expires_at timestamptz NOT NULL
);

-- The prepared operations that claims skip, because unknown operations have their resources (order/blocked_range.sql).
-- They are those of a lane with starts_at <= updated_at < ends_at.
-- Writers: dispatchers.
CREATE TABLE leasehold.blocked_ranges (
  tool_name text COLLATE "C" NOT NULL,
  lane      text COLLATE "C" NOT NULL,
  starts_at timestamptz NOT NULL,
  ends_at   timestamptz NOT NULL,
  -- The range expires a minute after this time.
  found_at  timestamptz NOT NULL,
  PRIMARY KEY (tool_name, lane)
) WITH (fillfactor = 50);

-- Freed resources that blocked_ranges may still count as blocked. A later claim shortens the ranges, and deletes the row.
-- Writers: a trigger, when the resource is freed.
CREATE TABLE leasehold.freed_resources (
  tool_name text COLLATE "C" NOT NULL,
  -- The updated_at of the oldest operation that waits for the resource.
  oldest    timestamptz NOT NULL,
  change_id uuid NOT NULL DEFAULT gen_random_uuid(),
  PRIMARY KEY (tool_name, change_id)
);

-- Resources on which an earlier attempt of a repeatable call can still act, even if that call has succeeded (order/resource.sql).
-- Writers: reconcilers.
CREATE TABLE leasehold.busy_resources (
  -- resource_hash of the tool and the resource. A collision only delays a call.
  resource_hash bigint PRIMARY KEY,
  busy_until    timestamptz NOT NULL
);

-- Runs ---------------------------------------------------------------------

-- The paused queues (order/queue_pause.sql). While a queue has a row, its runs stay queued, and no worker acquires them.
-- Writers: operators.
CREATE TABLE leasehold.queue_pauses (
  queue     text COLLATE "C" PRIMARY KEY CHECK (octet_length(queue) BETWEEN 1 AND 200),
  actor     text NOT NULL,
  reason    text NOT NULL,
  paused_at timestamptz NOT NULL DEFAULT clock_timestamp()
);

-- One row for each live run of a task with a concurrency key (order/concurrency.sql). A run that has ended can keep its row
-- for an undo (keeps_slot).
-- Writers: whoever creates a run; workers admit it.
CREATE TABLE leasehold.run_slots (
  run_id            uuid PRIMARY KEY,
  concurrency_key   text COLLATE "C" NOT NULL,
  concurrency_limit integer NOT NULL,
  -- 'delayed' until available_at, then 'waiting' until the limit has room. Only an admitted run can be in run_queue.
  state             text COLLATE "C" NOT NULL CHECK (state IN ('delayed','waiting','admitted')),
  priority          integer NOT NULL,
  available_at      timestamptz NOT NULL,
  -- Orders the runs that were created in one call.
  arrival           bigint GENERATED ALWAYS AS IDENTITY
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
-- The admitted runs of a key, and its waiting runs in the order of admission (admit_runs).
CREATE INDEX run_slots_key_idx ON leasehold.run_slots (concurrency_key, state, priority, available_at, arrival);

-- The outbox of run_slots: a run becomes due, or has ended. admit_runs applies each row once due_at has passed.
-- Writers: whoever creates or ends a run with a concurrency key.
CREATE TABLE leasehold.slot_updates (
  run_id          uuid NOT NULL,
  ended           boolean NOT NULL,
  concurrency_key text COLLATE "C" NOT NULL,
  due_at          timestamptz NOT NULL,
  -- The transaction that wrote the row (order/queue_mark.sql). 0 in older rows.
  written_by      xid8 NOT NULL DEFAULT pg_current_xact_id(),
  PRIMARY KEY (run_id, ended)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
-- The keys that have due updates.
CREATE INDEX slot_updates_due_idx ON leasehold.slot_updates (due_at);
-- The due updates of one key.
CREATE INDEX slot_updates_key_idx ON leasehold.slot_updates (concurrency_key, due_at);
-- The rows that were written since a worker's last poll (order/queue_mark.sql).
CREATE INDEX slot_updates_writer_idx ON leasehold.slot_updates (written_by);

-- Types that the functions pass to each other. No table stores them. -------

-- A lane that has work (order/lane.sql): the updated_at of its oldest operation, and whether that operation has a resource.
CREATE TYPE leasehold.open_lane AS (name text COLLATE "C", head timestamptz, keyed boolean);

-- The operations that a claim has locked for one tool, each with the lane whose turn it was and that lane's head, and the
-- resources that the claim has tried.
CREATE TYPE leasehold.claim_batch AS (ids text[], lanes text[], heads timestamptz[], resources text[]);
