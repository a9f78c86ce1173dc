-- Signals and children.

-- A run's mailbox: signals, and the ends of its children (events/mailbox.sql). It is written only under the run's row lock,
-- so event_id is the order of arrival.
-- Writers: workers, reconcilers, operators.
CREATE TABLE leasehold.run_events (
  event_id       bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  -- An unreceived event can move to the task's next run.
  run_id         uuid NOT NULL,
  task_id        text COLLATE "C" NOT NULL,
  -- A signal's name, or a child's task id. Only the latter has a slash.
  name           text COLLATE "C" NOT NULL,
  -- A signal's deduplication key, or null.
  key            text COLLATE "C",
  data           jsonb,
  sender         text,
  -- The signal was addressed to the task, and follows it through continue-as-new.
  to_task        boolean NOT NULL DEFAULT false,
  -- The run of the child that has ended. Null for a signal.
  child_run_id   uuid,
  -- Set by the write that journals the event.
  received       boolean NOT NULL DEFAULT false,
  created_at     timestamptz NOT NULL,
  -- The signal's sender is a submitter or a workflow, and may not answer questions. Null in older rows (labels_a_submitter).
  from_submitter boolean,
  -- The run of the parent or child that has sent the signal (events/family_signal.sql). Null if a client has sent it.
  sender_run     uuid
);
-- A run's oldest unreceived event of each name (read_events).
CREATE INDEX run_events_unreceived_idx ON leasehold.run_events (run_id, name, event_id) WHERE NOT received;
-- The events of a task, and its earlier signals with a deduplication key (repeats_signal).
CREATE INDEX run_events_task_idx ON leasehold.run_events (task_id, key);
-- Finds a request by the name of its reply (views/follow.sql). Other signals have no entry.
CREATE INDEX run_events_reply_idx ON leasehold.run_events (("left"(task_id || ' ' || (data ->> 'reply_to'), 600) COLLATE "C"))
  WHERE starts_with(data ->> 'reply_to', 'reply.');

-- The outbox of signals on their way to run_events (events/signal_delivery.sql). Applications and workflows send them
-- in their own transactions. There is no foreign key, and no unique key that the sender chooses, because either would make
-- others wait.
-- Writers: applications, workers; the other roles deliver the signals.
CREATE TABLE leasehold.pending_signals (
  -- The sender's commit sets this column and created_at again, so both are in commit order.
  signal_id      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  task_id        text COLLATE "C" NOT NULL,
  -- The task's active run when the signal was sent. A retry or a purge of that run can replace it.
  run_id         uuid NOT NULL,
  name           text COLLATE "C" NOT NULL,
  -- The deduplication key, or null.
  key            text COLLATE "C",
  data           jsonb NOT NULL,
  sender         text NOT NULL,
  created_at     timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- The sender is a submitter, whose signal waits during a recovery. False for a workflow.
  from_submitter boolean,
  -- The transaction that wrote the row (order/queue_mark.sql). 0 in older rows.
  written_by     xid8 NOT NULL DEFAULT pg_current_xact_id(),
  -- As in run_events.
  sender_run     uuid
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
-- The pending signals of a task, in order.
CREATE INDEX pending_signals_task_idx ON leasehold.pending_signals (task_id, signal_id);
-- The rows that were written since a worker's last poll (order/queue_mark.sql).
CREATE INDEX pending_signals_writer_idx ON leasehold.pending_signals (written_by);

-- The parent of each child task. Like the rows of agent_tasks, these stay when their tasks are archived.
-- Writers: workers, operators.
CREATE TABLE leasehold.child_tasks (
  task_id       text COLLATE "C" PRIMARY KEY,
  -- Moves to the parent's next run when that run takes the child over.
  parent_run_id uuid NOT NULL,
  -- True if every run of the child and its descendants has the lineage of its parent (lineage_of). Null in older rows,
  -- whose retries may have random ids.
  in_lineage    boolean
);
-- The children of a run.
CREATE INDEX child_tasks_parent_idx ON leasehold.child_tasks (parent_run_id);
-- The children that masking must search although they may be in another lineage (rules/masking.sql).
CREATE INDEX child_tasks_older_idx ON leasehold.child_tasks (parent_run_id) WHERE in_lineage IS NULL;

-- The outbox of ends and cancellations between parents and children (events/child.sql).
-- Writers: whoever ends a run; workers, when a run cancels or adopts a child.
CREATE TABLE leasehold.child_updates (
  update_id    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  -- The child.
  task_id      text COLLATE "C" NOT NULL,
  -- 'ended' goes to the parent, and 'cancel' to the child.
  kind         text NOT NULL CHECK (kind IN ('ended','cancel')),
  -- For 'cancel': the parent's run whose end has caused it, or null if the workflow has asked for it. The cancellation
  -- lapses if another run takes the child over.
  -- For 'ended': null if the child has ended. Otherwise a compensation run in the child's family that has succeeded.
  ended_run_id uuid,
  created_at   timestamptz NOT NULL DEFAULT clock_timestamp()
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
