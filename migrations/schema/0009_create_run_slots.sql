-- +goose Up

-- One row for each live run of a task with a concurrency key (concurrency.sql). Only an admitted
-- run can be in run_queue.
CREATE TABLE leasehold.run_slots (
  run_id            uuid PRIMARY KEY,
  concurrency_key   text COLLATE "C" NOT NULL,
  concurrency_limit integer NOT NULL,
  state             text COLLATE "C" NOT NULL CHECK (state IN ('delayed','waiting','admitted')),
  priority          integer NOT NULL,
  available_at      timestamptz NOT NULL,
  -- Orders the runs that were created in one call.
  arrival           bigint GENERATED ALWAYS AS IDENTITY
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
CREATE INDEX run_slots_key_idx ON leasehold.run_slots (concurrency_key, state, priority, available_at, arrival);

-- The outbox of run_slots: a run becomes due, or has ended.
CREATE TABLE leasehold.slot_updates (
  run_id          uuid NOT NULL,
  ended           boolean NOT NULL,
  concurrency_key text COLLATE "C" NOT NULL,
  due_at          timestamptz NOT NULL,
  PRIMARY KEY (run_id, ended)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
CREATE INDEX slot_updates_due_idx ON leasehold.slot_updates (due_at);
CREATE INDEX slot_updates_key_idx ON leasehold.slot_updates (concurrency_key, due_at);

GRANT SELECT ON leasehold.run_slots, leasehold.slot_updates TO leasehold_auditor, leasehold_operator;

-- These functions gain parameters or columns. No release has called the earlier forms.
DROP FUNCTION IF EXISTS leasehold.insert_tasks, leasehold.create_tasks_v2, leasehold.submit_task,
  leasehold.definition_digest, leasehold.create_schedule, leasehold.acquire_runs_v2;

-- Both columns are NULL for a task without a key. A task's row is never archived, so no digest covers them.
ALTER TABLE leasehold.schedules ADD COLUMN concurrency_key text, ADD COLUMN concurrency_limit integer;
ALTER TABLE leasehold.agent_tasks ADD COLUMN concurrency_key text COLLATE "C", ADD COLUMN concurrency_limit integer;
