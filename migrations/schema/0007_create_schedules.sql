-- +goose Up

-- A schedule creates one task from its template at each tick (schedule.sql).
CREATE TABLE leasehold.schedules (
  name          text COLLATE "C" PRIMARY KEY CHECK (name ~ '^[A-Za-z0-9][A-Za-z0-9._-]*$' AND octet_length(name) <= 100),
  -- Distinguishes a schedule from a deleted one of the same name.
  schedule_id   uuid NOT NULL UNIQUE,
  cron          text NOT NULL CHECK (octet_length(cron) <= 200),
  time_zone     text NOT NULL,
  overlap       text NOT NULL CHECK (overlap IN ('allow','skip','wait')),
  catch_up      text NOT NULL CHECK (catch_up IN ('latest','all','none')),

  -- The template. Deadline and delay count from the creation of each task; 0 is none.
  tenant_id     text NOT NULL,
  workflow      text NOT NULL,
  queue         text NOT NULL,
  input         jsonb NOT NULL,
  labels        jsonb,
  priority      integer NOT NULL,
  max_attempts  integer NOT NULL,
  deadline_ms   bigint NOT NULL CHECK (deadline_ms >= 0),
  delay_ms      bigint NOT NULL CHECK (delay_ms >= 0),
  task_digest   text NOT NULL,

  -- Every tick up to this time has been fired or dropped. It never decreases.
  handled_until timestamptz NOT NULL,
  -- When a reconciler must next read the row. Null while the schedule is paused.
  due_at        timestamptz,
  last_task_id  text COLLATE "C",
  fired         bigint NOT NULL DEFAULT 0,
  skipped       bigint NOT NULL DEFAULT 0,
  -- Why the last attempt to fire failed.
  error         text,
  created_at    timestamptz NOT NULL
);
CREATE INDEX schedules_due_idx ON leasehold.schedules (due_at);
GRANT SELECT ON leasehold.schedules TO leasehold_auditor, leasehold_operator;
