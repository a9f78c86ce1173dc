-- Schedules and canaries.

-- A schedule creates one task from its template at each tick of its cron expression (submission/schedule.sql).
-- Writers: operators, reconcilers.
CREATE TABLE leasehold.schedules (
  name              text COLLATE "C" PRIMARY KEY CHECK (name ~ '^[A-Za-z0-9][A-Za-z0-9._-]*$' AND octet_length(name) <= 100),
  -- Distinguishes a schedule from a deleted one of the same name.
  schedule_id       uuid NOT NULL UNIQUE,
  cron              text NOT NULL CHECK (octet_length(cron) <= 200),
  time_zone         text NOT NULL,
  -- What a tick does while an earlier task of the schedule is unfinished.
  overlap           text NOT NULL CHECK (overlap IN ('allow','skip','wait')),
  -- Which of the missed ticks fire.
  catch_up          text NOT NULL CHECK (catch_up IN ('latest','all','none')),

  -- The template. Deadline and delay count from the creation of each task, and 0 means none. task_digest becomes each task's
  -- definition_digest.
  tenant_id         text NOT NULL,
  workflow          text NOT NULL,
  queue             text NOT NULL,
  input             jsonb NOT NULL,
  labels            jsonb,
  priority          integer NOT NULL,
  max_attempts      integer NOT NULL,
  deadline_ms       bigint NOT NULL CHECK (deadline_ms >= 0),
  delay_ms          bigint NOT NULL CHECK (delay_ms >= 0),
  task_digest       text NOT NULL,

  -- Every tick up to this time has been fired or dropped. It never decreases.
  handled_until     timestamptz NOT NULL,
  -- When a reconciler must next read the row. Null while the schedule is paused.
  due_at            timestamptz,
  -- The task of the last tick that fired.
  last_task_id      text COLLATE "C",
  -- Counters of ticks.
  fired             bigint NOT NULL DEFAULT 0,
  skipped           bigint NOT NULL DEFAULT 0,
  -- Why the last attempt to fire failed, or null.
  error             text,
  created_at        timestamptz NOT NULL,
  -- Part of the template. Both are null for tasks without a concurrency key.
  concurrency_key   text,
  concurrency_limit integer,
  -- Replaced expressions that may still have due ticks, oldest first: [{"cron", "time_zone", "until"}]. Each applies to the
  -- time up to its "until". Entries up to handled_until are obsolete.
  earlier_timings   jsonb NOT NULL DEFAULT '[]',
  -- The last task that trigger_schedule has created.
  triggered_task_id text COLLATE "C",
  -- The actors who wrote the template, or have changed the schedule since, one on each line. They become the creators of
  -- each task, for separate_approver. The first is the schedule's owner. Null in older rows.
  authors           text,
  -- When a tick first met the task that it overlaps. The value is obsolete if that task is newer.
  overlap_since     timestamptz,
  -- True once a submitter has written the schedule. It then stays the first author when an operator replaces the template.
  keeps_owner       boolean NOT NULL DEFAULT false,
  -- Each tick is due offset_ms after its time. That is jitter_offset(name, jitter_ms).
  jitter_ms         bigint NOT NULL DEFAULT 0,
  offset_ms         bigint NOT NULL DEFAULT 0
);
-- The schedules that are due (due_schedules).
CREATE INDEX schedules_due_idx ON leasehold.schedules (due_at);

-- The share of a queue's new tasks that goes to another queue (submission/canary.sql).
-- Writers: operators.
CREATE TABLE leasehold.queue_canaries (
  queue      text COLLATE "C" PRIMARY KEY CHECK (queue <> ''),
  to_queue   text COLLATE "C" NOT NULL CHECK (to_queue <> '' AND to_queue <> queue),
  -- In ten-thousandths.
  share      integer NOT NULL CHECK (share BETWEEN 1 AND 10000),
  updated_at timestamptz NOT NULL DEFAULT clock_timestamp()
);
