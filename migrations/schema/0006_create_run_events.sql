-- +goose Up

-- A run's mailbox: signals, and the ends of its children. Written only under the run's row lock,
-- so event_id is the order of arrival.
CREATE TABLE leasehold.run_events (
  event_id     bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  run_id       uuid NOT NULL,
  task_id      text COLLATE "C" NOT NULL,
  -- A signal's name, or a child's task id. Only the latter has a slash.
  name         text COLLATE "C" NOT NULL,
  key          text COLLATE "C",
  data         jsonb,
  sender       text,
  -- The signal was addressed to the task, and follows it through continue-as-new.
  to_task      boolean NOT NULL DEFAULT false,
  child_run_id uuid,
  -- Set by the write that journals the event.
  received     boolean NOT NULL DEFAULT false,
  created_at   timestamptz NOT NULL
);
CREATE INDEX run_events_unreceived_idx ON leasehold.run_events (run_id, name, event_id) WHERE NOT received;
CREATE INDEX run_events_task_idx ON leasehold.run_events (task_id, key);
CREATE TABLE leasehold.archived_run_events (LIKE leasehold.run_events, PRIMARY KEY (task_id, event_id));

-- Like agent_tasks, these rows stay when their tasks are archived.
CREATE TABLE leasehold.child_tasks (
  task_id       text COLLATE "C" PRIMARY KEY,
  -- Moves to the parent's next run when that run takes the child over.
  parent_run_id uuid NOT NULL
);
CREATE INDEX child_tasks_parent_idx ON leasehold.child_tasks (parent_run_id);

-- The outbox between parents and children (child.sql).
CREATE TABLE leasehold.child_updates (
  update_id    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  task_id      text COLLATE "C" NOT NULL,
  kind         text NOT NULL CHECK (kind IN ('ended','cancel')),
  -- The parent run whose end caused a cancel. The cancel lapses if another run takes the child over.
  ended_run_id uuid,
  created_at   timestamptz NOT NULL DEFAULT clock_timestamp()
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);

GRANT SELECT ON leasehold.run_events, leasehold.archived_run_events, leasehold.child_tasks, leasehold.child_updates
  TO leasehold_auditor, leasehold_operator;

-- The questions that a parked run has for an operator.
ALTER TABLE leasehold.run_waits ADD COLUMN questions jsonb;
CREATE INDEX run_waits_questions_idx ON leasehold.run_waits (created_at) WHERE questions IS NOT NULL;
