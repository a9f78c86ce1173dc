-- +goose Up

-- The tenants whose calls to a tool or pattern are paused, or are being probed (operation/tenant_pause.sql).
CREATE TABLE leasehold.tenant_pauses (
  tool_name    text COLLATE "C" NOT NULL,
  tenant_id    text COLLATE "C" NOT NULL,
  paused_until timestamptz NOT NULL,
  reason       text NOT NULL,
  -- The operation that was claimed last after the pause.
  probe_id     text COLLATE "C",
  down_since   timestamptz NOT NULL DEFAULT now(),
  PRIMARY KEY (tenant_id, tool_name)
) WITH (fillfactor = 50);

-- The start of the current or last series of pauses.
ALTER TABLE leasehold.tool_state ADD COLUMN down_since timestamptz NOT NULL DEFAULT now();

-- The newest journal format that the worker reads.
ALTER TABLE leasehold.worker_reports ADD COLUMN journal_format integer NOT NULL DEFAULT 3;

-- The long local steps that workers have reported (cluster/worker_report.sql).
CREATE TABLE leasehold.running_steps (
  run_id     uuid PRIMARY KEY,
  owner      text NOT NULL,
  revision   bigint NOT NULL,
  step_id    text NOT NULL,
  started_at timestamptz NOT NULL,
  expires_at timestamptz NOT NULL
);
CREATE INDEX running_steps_expiry_idx ON leasehold.running_steps (expires_at);

-- The notifications that may have text of a task or its family (task/notification_task.sql).
CREATE TABLE leasehold.notification_subjects (
  task_id      text COLLATE "C" NOT NULL,
  notification text COLLATE "C" NOT NULL,
  PRIMARY KEY (task_id, notification)
);
CREATE INDEX notification_subjects_notification_idx ON leasehold.notification_subjects (notification);

-- A released summary names its runs only in the link at the end of each line.
WITH run AS NOT MATERIALIZED (
  SELECT r.run_id, r.task_id, r.tenant_id, r.input FROM leasehold.agent_runs r
  UNION ALL SELECT r.run_id, r.task_id, r.tenant_id, r.input FROM leasehold.archived_runs r)
INSERT INTO leasehold.notification_subjects
SELECT DISTINCT s.task_id, n.task_id FROM run n, LATERAL (
  SELECT (n.input #>> '{steps,0,request,task_id}') COLLATE "C"
  UNION SELECT (SELECT q.task_id FROM run q WHERE q.run_id = m[1]::uuid)
  FROM regexp_matches(n.input #>> '{steps,0,request,text}', '/([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})[^ ]*$', 'gn') m) s(task_id)
WHERE n.task_id > 'notify/' AND n.task_id < 'notify0' AND n.tenant_id = 'leasehold.notify' AND s.task_id IS NOT NULL;

ALTER TABLE leasehold.notified_events
  -- The task that announces the event, until it has ended.
  ADD COLUMN notification text COLLATE "C",
  -- How often in a row it was not delivered, and when it is announced again.
  ADD COLUMN refusals integer NOT NULL DEFAULT 0,
  ADD COLUMN retry_at timestamptz;
CREATE INDEX notified_events_refused_idx ON leasehold.notified_events (tool_name) WHERE refusals > 0;

-- Rises with each change, so that events which were read before it are not announced.
ALTER TABLE leasehold.notification_routes ADD COLUMN round bigint NOT NULL DEFAULT 0;

-- When a tick first met the task that it overlaps. It is obsolete if that task is newer.
ALTER TABLE leasehold.schedules ADD COLUMN overlap_since timestamptz;

GRANT SELECT ON leasehold.tenant_pauses, leasehold.running_steps, leasehold.notification_subjects TO leasehold_auditor, leasehold_operator;
