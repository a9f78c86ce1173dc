-- The audit log and the gate.

-- Who did what, and why (base/audit.sql). Append-only, except for a purge. It is never archived.
-- Writers: operators and applications; processes, for changes such as a new rule.
CREATE TABLE leasehold.audit_log (
  audit_id      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  -- The name that the caller gave.
  actor         text NOT NULL CHECK (actor <> ''),
  -- The login of the caller's connection.
  database_role text NOT NULL,
  action        text NOT NULL,
  task_id       text COLLATE "C",
  run_id        uuid,
  operation_id  text COLLATE "C",
  reason        text NOT NULL DEFAULT '',
  detail        jsonb,
  created_at    timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- True if Leasehold itself took an action that an operator can take too: cancel, retry, purge or forget. Older rows have
  -- null, so read it with is_automatic.
  automatic     boolean
);
-- The actions on an operation. The creations of tasks, which are nearly all of the log, have no entry.
CREATE INDEX audit_log_operation_idx ON leasehold.audit_log (operation_id, created_at) WHERE operation_id IS NOT NULL;
-- The doctor looks up the audit entry of each cancelled run.
CREATE INDEX audit_log_cancel_idx ON leasehold.audit_log (run_id) WHERE action = 'cancel';

-- One row: whether work may go on, and on which server (base/gate.sql). Every state transition reads it after its first
-- lock, and is refused on any other server.
-- Writers: operators, reconcilers; any role, if the database is a copy without tasks.
CREATE TABLE leasehold.database_gate (
  only_row          boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  -- 'no_dispatch' allows everything but sends.
  state             text NOT NULL CHECK (state IN ('open','no_dispatch','closed')),
  reason            text NOT NULL DEFAULT '',
  -- The gate is closed, and every write that it had let in has ended. The WAL is in order, so a standby that has this value
  -- has all those writes.
  drained           boolean NOT NULL DEFAULT false CHECK (state = 'closed' OR NOT drained),
  -- Raised by each acknowledged failover or restore (recovery/failover.sql).
  incarnation       bigint NOT NULL DEFAULT 1 CHECK (incarnation > 0),
  -- What a commit must survive before a call may be sent under it (standby_problem). 'platform' declares that the database's
  -- provider keeps every acknowledged commit through its own failovers.
  durability        text NOT NULL DEFAULT 'asynchronous' CHECK (durability IN ('asynchronous','platform','synchronous')),
  -- The identity of the server that the gate last accepted. A promotion, restore or restart changes it.
  system_identifier text NOT NULL,
  timeline          text NOT NULL,
  postmaster_start  timestamptz NOT NULL,
  updated_at        timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- The OIDs that this table and its database had when the gate last accepted them (base/copy.sql). A dump keeps these
  -- numbers, while a restore gives the table a new OID.
  table_oid         bigint NOT NULL DEFAULT 0,
  database_oid      bigint NOT NULL DEFAULT 0,
  -- A witness or a reconciler has recorded a heartbeat of this database (mark_witnessed). After a restart, the gate then reopens
  -- only for a recorded heartbeat.
  witnessed         boolean NOT NULL DEFAULT false,
  -- When the database was last accepted as it is: by an acknowledgement, or as the original server (accept_original). It only
  -- grows. A reconciler stores it with each heartbeat, and ignores a heartbeat that has an earlier value.
  accepted_at       timestamptz NOT NULL DEFAULT 'epoch',
  -- An acknowledged heartbeat that this database lacks (report_missing_beat), or 0. It closes the gate until the next acceptance.
  missing_beat      bigint NOT NULL DEFAULT 0
) WITH (fillfactor = 50);

-- The failures, cancellations and started undos that no reconciler has added to outcome_totals yet (base/outcome.sql).
-- Writers: any role that ends a run inserts, and reconcilers delete.
CREATE TABLE leasehold.recent_outcomes (
  outcome_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  workflow   text COLLATE "C" NOT NULL,
  outcome    text COLLATE "C" NOT NULL CHECK (outcome IN ('failed','cancelled','undone')),
  runs       integer NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
