-- Tasks, runs, leases and operations.
--
-- The tables that every step writes have neither CHECK constraints nor foreign keys. Each statement parses a CHECK again,
-- and a foreign key costs a query for each row: together they took a third of a step's time. The triggers in
-- guard/transition.sql enforce the same rules.

-- Tasks and runs -----------------------------------------------------------

-- A task is a unit of work, which one or more runs execute. Its row is never archived, so that a repeated submission
-- finds it, and no archive digest covers it. A purge can leave a reduced row, called a record (archive/purge.sql).
-- Writers: applications, operators, workers, reconcilers.
CREATE TABLE leasehold.agent_tasks (
  -- Chosen by the submitter. It stays the same across retries.
  task_id           text COLLATE "C" PRIMARY KEY CHECK (task_id <> '' AND octet_length(task_id) <= 200),
  tenant_id         text COLLATE "C" NOT NULL DEFAULT 'default' CHECK (tenant_id ~ '^[A-Za-z0-9._:-]+$' AND octet_length(tenant_id) <= 63),
  workflow          text COLLATE "C" NOT NULL CHECK (workflow <> ''),
  -- The digest of what the task was created with. The same id with another definition is a conflict.
  definition_digest text NOT NULL,
  -- The newest run, live or not. A retry or a continue-as-new replaces it.
  active_run_id     uuid,
  created_at        timestamptz NOT NULL DEFAULT clock_timestamp(),
  updated_at        timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- The ended run whose effects this task undoes (undo/compensation.sql). A run has at most one such task. Its id is
  -- 'compensate/RUN', which the table's CHECK forbids for any other task.
  compensates       uuid UNIQUE,
  -- The submitter's W3C trace context, if any, to which the traces of the task's runs refer. A run's own trace id is its
  -- run id, and is not stored.
  traceparent       text CHECK (traceparent ~ '^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$'),
  -- An object of text values, or null for none.
  labels            jsonb,
  -- At most concurrency_limit runs with this key are admitted at once (order/concurrency.sql). Both are null without a key.
  concurrency_key   text COLLATE "C",
  concurrency_limit integer,
  -- Both are set only in the record of a purged task. purged_status is the status with which the task ended.
  purged_at         timestamptz,
  purged_status     text,
  -- True if earlier runs of the task, or their descendants, had effects and were purged. Otherwise null.
  effects_purged    boolean,
  -- The time of the last fresh retry. Signals to earlier runs no longer use up their deduplication keys.
  keys_freed_at     timestamptz,
  -- True if values of hidden fields may have reached the task from runs that were purged. Otherwise null.
  hidden_purged     boolean,
  -- The actors who created the task or gave it a fresh retry, for separate_approver (rules/approver.sql). A child or a
  -- compensation has the creators of the task that caused it. There is one name on each line, because an array would add
  -- 24 bytes to each task. Null in older rows.
  creators          text,
  CHECK (coalesce(task_id = 'compensate/' || compensates::text, NOT starts_with(task_id, 'compensate/')))
);
-- The list of tasks, which includes archived ones.
CREATE INDEX agent_tasks_created_idx ON leasehold.agent_tasks (created_at);
-- The search by labels. With fastupdate, an occasional write would have to flush the pending list while it holds its locks.
CREATE INDEX agent_tasks_labels_idx ON leasehold.agent_tasks USING gin (labels jsonb_path_ops)
  WITH (fastupdate = off) WHERE labels IS NOT NULL;
-- The records that expire_records deletes.
CREATE INDEX agent_tasks_purged_idx ON leasehold.agent_tasks (purged_at) WHERE purged_at IS NOT NULL;
-- Masking finds the tasks with purged hidden fields without reading other rows (rules/masking.sql).
CREATE INDEX agent_tasks_hidden_idx ON leasehold.agent_tasks (active_run_id) WHERE hidden_purged;

-- A run is one execution of a task. Its history is in run_journal, so the row stays small, and step 5,000 costs the same
-- as step 5.
--
-- Every write of a run updates the row. If the new version fits on its page, the update touches no index and writes
-- little WAL. With fillfactor 70, one update in five did not fit.
-- Writers: applications, operators, workers, reconcilers.
CREATE TABLE leasehold.agent_runs (
  -- Ordered by time. Children, retries and compensations derive their ids from an earlier run's (base/id.sql).
  run_id         uuid PRIMARY KEY,
  task_id        text COLLATE "C" NOT NULL,
  -- pending, running, succeeded, failed or cancelled. A run is live while it is pending or running.
  status         text COLLATE "C" NOT NULL,
  -- The revision of the newest journal entry. A worker's write must name it (core/run_fence.sql).
  revision       bigint NOT NULL DEFAULT 0,
  -- The payload of the newest journal entry of the kind 'checkpoint'.
  checkpoint     jsonb NOT NULL DEFAULT '{}'::jsonb,
  created_at     timestamptz NOT NULL DEFAULT clock_timestamp(),
  updated_at     timestamptz NOT NULL DEFAULT clock_timestamp(),
  tenant_id      text COLLATE "C" NOT NULL,
  workflow       text COLLATE "C" NOT NULL,
  queue          text COLLATE "C" NOT NULL DEFAULT 'default',
  -- Lower values go first.
  priority       integer NOT NULL DEFAULT 0,
  input          jsonb NOT NULL DEFAULT 'null'::jsonb,
  result         jsonb,
  -- Set if and only if the status is 'failed'.
  failure        jsonb,
  -- The acquisitions since the run last made progress. One that ends in a park or a release does not count.
  attempts       integer NOT NULL DEFAULT 0,
  max_attempts   integer NOT NULL DEFAULT 10,
  -- The run fails if it has not ended by then.
  deadline       timestamptz,
  -- For a retry that is not fresh: the run whose journal it replays.
  resumed_from   uuid,
  finished_at    timestamptz,
  -- The journal format that a worker must understand to replay the run. An acquisition raises it to base_journal_format().
  journal_format smallint NOT NULL DEFAULT 1
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);
-- The runs of a task, newest first.
CREATE INDEX agent_runs_task_created_idx ON leasehold.agent_runs (task_id, created_at DESC);
-- The retry that replays a run's journal. The run cannot be deleted before that retry.
CREATE INDEX agent_runs_resumed_idx ON leasehold.agent_runs (resumed_from) WHERE resumed_from IS NOT NULL;
-- Enforces that a task has at most one live run.
CREATE UNIQUE INDEX agent_runs_one_live_per_task_idx ON leasehold.agent_runs (task_id) WHERE status IN ('pending','running');
-- The list of runs. The index is cheap to maintain, because a run's status changes at most twice.
CREATE INDEX agent_runs_status_idx ON leasehold.agent_runs (status, created_at DESC);
-- The live runs that are past their deadline (fail_overdue).
CREATE INDEX agent_runs_deadline_idx ON leasehold.agent_runs (deadline) WHERE deadline IS NOT NULL AND finished_at IS NULL;
-- The recently failed runs, for notifications (views/notification.sql).
CREATE INDEX agent_runs_failed_idx ON leasehold.agent_runs (finished_at) WHERE failure IS NOT NULL;

-- A lease is the right to write a run (core/run_fence.sql). The row exists only while its run is live.
--
-- Renewals must stay heap-only (HOT) updates. So the rows are narrow, the pages are half empty, and no index has a column
-- that a renewal changes. With an index on expires_at, no renewal was HOT, and the index's churn was 13 times its size.
-- Writers: workers. Others create the row with its run, and a failover raises its epoch.
CREATE TABLE leasehold.worker_leases (
  run_id     uuid PRIMARY KEY,
  -- New for each acquisition. Null before the first one, and after a release or a park. An expired lease keeps its owner.
  owner      text,
  -- The fencing token. Each acquisition raises it.
  epoch      bigint NOT NULL DEFAULT 0,
  expires_at timestamptz NOT NULL DEFAULT 'epoch',
  updated_at timestamptz NOT NULL DEFAULT clock_timestamp()
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, autovacuum_vacuum_cost_delay = 0);
-- The sweep for expired leases reads the owned ones (core/lease.sql). A renewal does not change owner.
CREATE INDEX worker_leases_owned_idx ON leasehold.worker_leases (run_id) WHERE owner IS NOT NULL;

-- Every epoch that was handed out. Append-only. The primary key prevents handing out an epoch twice in one history.
-- Writers: workers; operators and reconcilers after a failover.
CREATE TABLE leasehold.lease_journal (
  run_id              uuid NOT NULL,
  epoch               bigint NOT NULL,
  -- 'acquire', or 'raise' if a failover has revoked the lease. The owner of a raise is 'failover INCARNATION'.
  kind                text NOT NULL DEFAULT 'acquire',
  owner               text NOT NULL,
  -- The name of the acquiring worker.
  worker              text NOT NULL DEFAULT '',
  -- The owner that this epoch took the lease from, and when that owner's lease expired. The owner is null if there was none.
  previous_owner      text,
  previous_expires_at timestamptz,
  created_at          timestamptz NOT NULL DEFAULT clock_timestamp(),
  PRIMARY KEY (run_id, epoch)
);

-- Every accepted write of a run, which a replay reads (base/journal.sql). Append-only. Each revision is one row, so the
-- history can neither fork nor have gaps.
-- Writers: workers; operators and reconcilers when they end a run.
CREATE TABLE leasehold.run_journal (
  run_id     uuid NOT NULL,
  revision   bigint NOT NULL,
  -- start, step, plan, checkpoint, note, event, park, retry, complete, fail or cancel. A 'plan' registers operations.
  kind       text NOT NULL,
  step_id    text COLLATE "C",
  payload    jsonb,
  -- The lease under which the entry was written. Only a 'cancel' can lack one.
  owner      text,
  epoch      bigint,
  -- Identifies the write. A client that lost the response repeats this id, and so learns that the write has committed.
  call_id    uuid NOT NULL,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  PRIMARY KEY (run_id, revision)
) WITH (autovacuum_vacuum_insert_scale_factor = 0.05);
-- With this index, call_entries costs the same in a run of any size. Plain steps and calls have no entry. The key is
-- {run: [operations that the entry registers, and steps that it undoes or discharges]}. Without fastupdate, a search has no
-- pending list to scan.
CREATE INDEX run_journal_call_idx ON leasehold.run_journal USING gin (
  jsonb_set('{}', ARRAY[run_id::text], jsonb_path_query_array(payload, '$.calls.operation_id')
    || jsonb_path_query_array(payload, '$.calls.undoes') || jsonb_path_query_array(payload, '$.discharge')) jsonb_path_ops)
  WITH (fastupdate = off) WHERE payload @? '$ ? (exists(@.calls.operation_id) || exists(@.discharge))';
-- The values that a run has published, by name (published_value). The key is cut, because a checkpoint may have a member
-- "publish" of any size.
CREATE INDEX run_journal_value_idx ON leasehold.run_journal (("left"(run_id::text || (payload ->> 'publish'), 200) COLLATE "C"), revision)
  WHERE payload ? 'publish';

-- The runs that a worker may acquire, now or later. The call that takes a run's lease deletes its row.
-- Writers: whoever creates or wakes a run.
CREATE TABLE leasehold.run_queue (
  run_id         uuid PRIMARY KEY,
  workflow       text COLLATE "C" NOT NULL,
  queue          text COLLATE "C" NOT NULL,
  priority       integer NOT NULL,
  available_at   timestamptz NOT NULL,
  -- False while the run waits for available_at. A poll of the queue then sets it (refresh_queue).
  ready          boolean NOT NULL,
  -- The creation time of a run that has started. It is null for a new run, which therefore sorts last.
  run_created_at timestamptz,
  -- Older rows have '', and take their turns as one tenant.
  tenant_id      text COLLATE "C" NOT NULL DEFAULT '',
  -- The transaction that wrote the row (order/queue_mark.sql). 0 in older rows.
  written_by     xid8 NOT NULL DEFAULT pg_current_xact_id(),
  -- A worker has released the run for lack of memory (release_large_run). Workers that are short of memory skip it.
  large          boolean NOT NULL DEFAULT false
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
-- The ready runs in the order of acquisition (order/run_queue.sql).
CREATE INDEX run_queue_order_idx ON leasehold.run_queue (workflow, queue, priority, run_created_at, available_at) WHERE ready;
-- The same for each tenant, so that tenants can be served round robin (order/run_fairness.sql).
CREATE INDEX run_queue_tenant_idx ON leasehold.run_queue (workflow, queue, priority, tenant_id, run_created_at, available_at) WHERE ready;
-- The timers that are due.
CREATE INDEX run_queue_later_idx ON leasehold.run_queue (available_at) WHERE NOT ready;
-- The rows that were written since a worker's last poll (order/queue_mark.sql).
CREATE INDEX run_queue_writer_idx ON leasehold.run_queue (written_by);

-- What a parked run waits for (core/wait.sql). A run that waits only for a timer has no row.
-- Writers: workers; whoever completes an awaited item.
CREATE TABLE leasehold.run_waits (
  run_id     uuid PRIMARY KEY,
  -- The ids of the awaited operations, and the names of the awaited events. Only the name of a signal has no slash.
  operations text[] NOT NULL CHECK (cardinality(operations) > 0),
  -- How many of them must still finish or arrive. Whoever counts it down to zero queues the run.
  remaining  integer NOT NULL CHECK (remaining >= 0),
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- The questions that the run has for an operator, or null.
  questions  jsonb
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 0);
-- The open questions, for the inbox and for notifications.
CREATE INDEX run_waits_questions_idx ON leasehold.run_waits (created_at) WHERE questions IS NOT NULL;

-- Operations ---------------------------------------------------------------

-- The ledger: each intended call of a tool, with its request, status, claim and result.
--
-- An operation is normally written three times in quick succession. If an update stays on its page, the WAL has the row only
-- from its first changed byte, so the columns that rarely or never change come first. Otherwise the WAL has the whole row
-- again. But a final operation never changes, so the room that its page has kept stays empty. Per run of five HTTP calls
-- (`make bench ONLY=storage`):
--
--   fillfactor   table     WAL
--           45   9.9 kB    25.1 kB
--           70   6.6 kB    26.2 kB
--           85   5.6 kB    28.0 kB
--          100   4.8 kB    29.8 kB
--
-- Writers: workers, dispatchers, reconcilers, operators, callbacks.
CREATE TABLE leasehold.tool_operations (
  -- tenant/run/step/version. An id always stands for the same request (core/register.sql).
  operation_id           text COLLATE "C" PRIMARY KEY,
  run_id                 uuid NOT NULL,
  step_id                text COLLATE "C" NOT NULL,
  -- From 1. A deliberate change of the step's request is a new operation with a higher version (operator/amend.sql).
  effect_version         integer NOT NULL,
  tool_name              text COLLATE "C" NOT NULL,
  request_digest         text NOT NULL,
  request_body           jsonb NOT NULL,
  created_at             timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- The fencing token of the registering write: the database's incarnation and the run's epoch. Every attempt carries the
  -- same token, so that a service can refuse a request with an older one than it has seen.
  registered_incarnation bigint NOT NULL,
  registered_epoch       bigint NOT NULL,
  -- The tool's settings at registration (base/capability.sql). The database enforces this copy, so a sender's later
  -- configuration cannot weaken them. rules/binding.sql says how the rules in force change it, and the next two columns,
  -- while the operation is prepared.
  capabilities           jsonb NOT NULL,
  -- The object that the call acts on, if the tool says which part of the request names it (resource_of). Only one operation
  -- of a tool is in flight on a resource.
  resource_key           text COLLATE "C",
  -- What the call is meant to achieve, if the tool says which part of the request names that. It identifies repeats
  -- (repeats/intent_key.sql, repeats/once_within.sql).
  intent_key             text COLLATE "C",
  -- prepared, dispatching or unknown, which are open; succeeded, failed_final or cancelled, which are final.
  status                 text NOT NULL,
  -- The dispatcher's claim. dispatch_until is set only while the status is 'dispatching'.
  dispatch_owner         text,
  dispatch_until         timestamptz,
  -- The service's id of the effect or job.
  remote_id              text,
  result                 jsonb,
  -- Raised by each transition, which includes the grant of a resend.
  revision               bigint NOT NULL DEFAULT 0,
  -- The effect version that has replaced this operation, or null.
  amended_version        integer,
  -- For a prepared operation, this is also its place in its lane.
  updated_at             timestamptz NOT NULL DEFAULT clock_timestamp(),
  -- One of the reasons why a prepared operation may not be claimed yet, or null if there is none (core/hold.sql).
  hold                   text,
  -- When the operation's approval expires. An expired approval counts as none.
  approved_until         timestamptz,
  attempts               integer NOT NULL DEFAULT 0,
  first_send_at          timestamptz,
  -- The end of the last claim or resend grant. A request may be in flight until then, plus the tool's max_request.
  last_send_until        timestamptz,
  unknown_since          timestamptz,
  -- When a reconciler next takes the unknown operation. If it is null, only an operator or new evidence can move it on.
  next_attempt_at        timestamptz,
  -- The rounds of reconciliation that count towards manual review (write_resolutions).
  rounds                 integer NOT NULL DEFAULT 0,
  -- A reconciler's reservation of the unknown operation (core/reconcile.sql).
  reconcile_owner        text,
  reconcile_until        timestamptz,
  -- Why the unknown operation needs manual review, or null.
  attention              text,
  -- When an operator settled the unknown operation (operator/settlement.sql). It stays unknown, but raises no alert.
  settled_at             timestamptz,
  -- What decided the outcome: response, query, retry, late_response, callback, cancel or operator. Null if the operation is
  -- open or cancelled.
  resolved_by            text,
  -- The priority and tenant of the run (base/lane.sql). Older rows have the default, and share one lane at priority 0.
  lane                   text COLLATE "C" NOT NULL DEFAULT '80000000',
  -- What a resumable call has last saved for its next attempt, and when that changed (core/renewal.sql). It is no evidence. The
  -- value is JSON, but jsonb would refuse \u0000.
  progress               text,
  progress_at            timestamptz,
  UNIQUE (run_id, step_id, effect_version)
) WITH (fillfactor = 85, autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_cost_delay = 0);

-- Each query has its own partial index. With one index on (status, dispatch_until, updated_at), every claim would sort the
-- whole backlog.

-- The operations that a claim may take, oldest first in each lane (order/lane.sql).
CREATE INDEX tool_operations_lane_idx ON leasehold.tool_operations (tool_name, lane, updated_at)
  WHERE status = 'prepared' AND hold IS NULL;
-- The oldest operation that waits for a resource, whatever its lane (next_on_resource).
CREATE INDEX tool_operations_resource_queue_idx ON leasehold.tool_operations (tool_name, resource_key, updated_at, operation_id)
  WHERE resource_key IS NOT NULL AND status = 'prepared' AND hold IS NULL;
-- Enforces that a resource has one operation in flight, even if a claim's own check fails. An unknown operation counts.
CREATE UNIQUE INDEX tool_operations_resource_idx ON leasehold.tool_operations (tool_name, resource_key)
  WHERE resource_key IS NOT NULL AND status IN ('dispatching','unknown');
-- The claims that have expired (expire_claims).
CREATE INDEX tool_operations_dispatching_idx ON leasehold.tool_operations (dispatch_until) WHERE status = 'dispatching';
-- The unknown operations that are due for a reconciler (take_doubts).
CREATE INDEX tool_operations_unknown_idx ON leasehold.tool_operations (tool_name, next_attempt_at)
  WHERE status = 'unknown' AND next_attempt_at IS NOT NULL;
-- The unknown operations that need manual review, for the inbox.
CREATE INDEX tool_operations_attention_idx ON leasehold.tool_operations (unknown_since)
  WHERE status = 'unknown' AND attention IS NOT NULL;
-- The unsent operations that are held, or whose approval may expire, for the inbox.
CREATE INDEX tool_operations_waiting_idx ON leasehold.tool_operations (created_at)
  WHERE status = 'prepared' AND (hold IS NOT NULL OR approved_until IS NOT NULL);
-- The unsent operations that a lost history may have sent (held_by_lost_history).
CREATE INDEX tool_operations_failover_idx ON leasehold.tool_operations (tool_name, created_at)
  WHERE status = 'prepared' AND hold = 'failover';
-- The open operations with an intent (hold_duplicate_intents).
CREATE INDEX tool_operations_intent_idx ON leasehold.tool_operations (tool_name, intent_key)
  WHERE intent_key IS NOT NULL AND status IN ('prepared','dispatching','unknown');
-- The list of final operations. An operation gets one entry, with its last write. The condition on created_at is always
-- true. Only lists repeat it, so no other query can prefer this index to a key.
CREATE INDEX tool_operations_final_idx ON leasehold.tool_operations (status COLLATE "C", created_at)
  WHERE status NOT IN ('prepared','dispatching','unknown') AND created_at > '-infinity';
-- Masking finds the operations with hidden fields without reading other rows (rules/masking.sql).
CREATE INDEX tool_operations_hidden_idx ON leasehold.tool_operations (run_id) WHERE capabilities ? 'hidden';

-- The source of operation_journal.entry.
CREATE SEQUENCE leasehold.operation_evidence_seq;

-- Every transition of an operation, and all evidence about it (core/attempt.sql). Append-only. There is no foreign key,
-- because evidence about an operation that a failover has lost must be stored too.
-- Writers: workers, dispatchers, reconcilers, operators, callbacks.
CREATE TABLE leasehold.operation_journal (
  operation_id   text COLLATE "C" NOT NULL,
  revision       bigint NOT NULL,
  -- 0 for the transition that created the revision. Above 0 for any other entry, in the order of arrival.
  entry          bigint NOT NULL DEFAULT 0,
  -- For a transition: claim, result, expire, resend, ask_cancel, resolve, decide or cancel.
  -- Otherwise: evidence, query, contradiction, hold, approval, authorize, settle, assign, snooze or propose.
  kind           text NOT NULL,
  -- Null if the operation had no row when the evidence arrived.
  from_status    text,
  to_status      text,
  -- The claim, grant or reconciler's reservation under which the entry was made.
  owner          text,
  claim_revision bigint,
  -- What the entry says about the effect, such as 'succeeded', 'not_sent' or 'unknown'.
  basis          text,
  -- Whether the entry counts as evidence. False for a late response or a callback that does not match the operation.
  trusted        boolean NOT NULL DEFAULT false,
  remote_id      text,
  result         jsonb,
  evidence       jsonb,
  -- Identifies the write, as in run_journal.
  call_id        uuid,
  -- Identifies the signed callback that brought the entry (core/callback.sql). Null for any other entry.
  message        text,
  created_at     timestamptz NOT NULL DEFAULT clock_timestamp(),
  PRIMARY KEY (operation_id, revision, entry)
) WITH (autovacuum_vacuum_insert_scale_factor = 0.05);
-- The late responses that contradict a final status, for the inbox.
CREATE INDEX operation_journal_contradiction_idx ON leasehold.operation_journal (created_at) WHERE kind = 'contradiction';
-- The settlements, and the evidence that arrived for an operation without a row.
CREATE INDEX operation_journal_exception_idx ON leasehold.operation_journal (operation_id)
  WHERE entry > 0 AND (kind = 'settle' OR from_status IS NULL);

-- Each reason why an operation may not be sent. A hold that is set at registration is at first only in
-- tool_operations.hold, so read both with holds_of.
-- Writers: workers, dispatchers, reconcilers, operators.
CREATE TABLE leasehold.operation_holds (
  operation_id text COLLATE "C" NOT NULL REFERENCES leasehold.tool_operations ON DELETE CASCADE,
  -- core/hold.sql lists the reasons.
  reason       text COLLATE "C" NOT NULL,
  -- '-infinity' once the hold has started. The hold 'failover' can start later, when the service may have forgotten the
  -- idempotency key. It has 'infinity' if an operator has accepted a duplicate effect.
  starts_at    timestamptz NOT NULL DEFAULT '-infinity',
  -- For 'failover': whether an applied audit has shown the call to the operator.
  shown        boolean NOT NULL DEFAULT false,
  -- For 'rule', if the request fits no reported schema: the schemas that it was checked against (rules/schema.sql).
  misfits      text[],
  -- For 'lookup': when a reconciler may take it, and how many lookups have failed in a row (recovery/lookup.sql).
  due_at       timestamptz NOT NULL DEFAULT now(),
  failures     integer NOT NULL DEFAULT 0,
  -- For 'failover': why its lookup was inconclusive, and an operator's answer with its actor and reason (recovery/question.sql).
  finding      text,
  answer       jsonb,
  PRIMARY KEY (operation_id, reason)
);
-- The operations that a lost history may have sent (held_by_lost_history).
CREATE INDEX operation_holds_failover_idx ON leasehold.operation_holds (operation_id) WHERE reason = 'failover';
-- The operations to check again when the rules or schemas change (lift_rule_holds, unchecked_misfits).
CREATE INDEX operation_holds_rule_idx ON leasehold.operation_holds (operation_id) WHERE reason = 'rule';
-- The lookups that are due (due_lookups).
CREATE INDEX operation_holds_lookup_idx ON leasehold.operation_holds (due_at) WHERE reason = 'lookup';

-- Types that the functions pass to each other. No table stores them. -------

-- A lease and its run, as they are under their locks (core/run_fence.sql).
CREATE TYPE leasehold.locked_run AS (
  lease leasehold.worker_leases, status text, revision bigint, tenant_id text, priority integer,
  deadline timestamptz, resumed_from uuid
);

-- One write of a run (core/commit.sql). Its payload stays in the call's array, at the index item, because each unnest of
-- this type would copy it.
CREATE TYPE leasehold.run_write AS (
  item     integer,  -- its position in the call
  run_id   uuid,
  owner    text,
  epoch    bigint,
  expected bigint,   -- the revision that it follows
  call_id  uuid,
  kind     text,
  step_id  text,
  ttl_ms   bigint,   -- renews the lease, unless it is null
  delay_ms bigint,   -- when a parked or retried run is due
  action   text,     -- entry_action of kind and step_id
  awaits   text[],   -- the operations that a park waits for
  run      leasehold.locked_run
);

-- An operation that the write number item registers (core/register.sql).
CREATE TYPE leasehold.new_operation AS (
  item integer, operation_id text, step_id text, effect_version integer, tool_name text, request_digest text,
  request_body jsonb, capabilities jsonb, hold text, run_id uuid, epoch bigint, lane text
);

-- The operations and events that the park number item still waits for (core/wait.sql).
CREATE TYPE leasehold.open_wait AS (item integer, keys text[]);

-- Why the write number item is refused.
CREATE TYPE leasehold.refusal AS (item integer, outcome text);

-- What a worker learns when it acquires a run (core/acquire.sql).
CREATE TYPE leasehold.acquired_run AS (
  run_id uuid, owner text, epoch bigint, task_id text, tenant_id text, workflow text, queue text,
  status text, revision bigint, attempts integer, deadline timestamptz,
  takeover boolean, since_expiry_ms bigint, exhausted text, fresh boolean,
  input jsonb, created_at timestamptz, read_at timestamptz
);

-- What a dispatcher learns when it claims an operation (core/claim.sql).
CREATE TYPE leasehold.claimed_operation AS (
  operation_id text, revision bigint, run_id uuid, step_id text, effect_version integer, tool_name text,
  request_digest text, attempts integer, first_send_at timestamptz, remote_id text, prepared_at timestamptz,
  waited_ms bigint, registered_incarnation bigint, registered_epoch bigint, request_body jsonb, capabilities jsonb,
  lane text, lane_head timestamptz
);

-- What a dispatcher or reconciler reports about an operation that it has claimed or reserved (core/result.sql).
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
