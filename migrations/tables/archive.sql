-- The archive, and the state of archiving and purging.

-- Archived rows ------------------------------------------------------------
--
-- Archiving moves finished work here unchanged (archive/archive.sql). Only a purge changes these tables afterwards. Operators
-- read them, and so does the handling of late responses.
--
-- Each has the columns of its live table, without defaults. When a migration adds a column to a live table, the migrator
-- adds it here without NOT NULL (migrations/versions.go). Rows that were archived earlier have null in it.

-- Finished runs.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_runs (LIKE leasehold.agent_runs, PRIMARY KEY (run_id));
ALTER TABLE leasehold.archived_runs ALTER journal_format DROP NOT NULL;
-- Finds the oldest or newest archived runs of a task without reading the others (has_one_lineage, published_value).
CREATE INDEX archived_runs_task_created_idx ON leasehold.archived_runs (task_id, created_at DESC);

-- The journals of archived runs.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_run_journal (LIKE leasehold.run_journal, PRIMARY KEY (run_id, revision));
-- As run_journal_call_idx.
CREATE INDEX archived_run_journal_call_idx ON leasehold.archived_run_journal USING gin (
  jsonb_set('{}', ARRAY[run_id::text], jsonb_path_query_array(payload, '$.calls.operation_id')
    || jsonb_path_query_array(payload, '$.calls.undoes') || jsonb_path_query_array(payload, '$.discharge')) jsonb_path_ops)
  WITH (fastupdate = off) WHERE payload @? '$ ? (exists(@.calls.operation_id) || exists(@.discharge))';
-- As run_journal_value_idx.
CREATE INDEX archived_run_journal_value_idx
  ON leasehold.archived_run_journal (("left"(run_id::text || (payload ->> 'publish'), 200) COLLATE "C"), revision) WHERE payload ? 'publish';

-- The epochs of archived runs.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_lease_journal (LIKE leasehold.lease_journal, PRIMARY KEY (run_id, epoch));

-- The mailboxes of archived runs.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_run_events (LIKE leasehold.run_events, PRIMARY KEY (task_id, event_id));
-- The events of one run. A continue-as-new chain is archived and purged in parts, and not as a whole task.
CREATE INDEX archived_run_events_run_idx ON leasehold.archived_run_events (run_id);
-- The deduplication keys that the archived runs of a live chain have used (repeats_signal).
CREATE INDEX archived_run_events_key_idx ON leasehold.archived_run_events (task_id, key) WHERE key IS NOT NULL;

-- The operations of archived runs.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_operations (LIKE leasehold.tool_operations, PRIMARY KEY (operation_id));
ALTER TABLE leasehold.archived_operations ALTER lane DROP NOT NULL;
-- The operations of a run.
CREATE INDEX archived_operations_run_idx ON leasehold.archived_operations (run_id);
-- As tool_operations_hidden_idx.
CREATE INDEX archived_operations_hidden_idx ON leasehold.archived_operations (run_id) WHERE capabilities ? 'hidden';

-- The journals of archived operations.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_operation_journal (LIKE leasehold.operation_journal, PRIMARY KEY (operation_id, revision, entry));

-- The assignees and snooze times of archived operations.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_operation_desk (LIKE leasehold.operation_desk, PRIMARY KEY (operation_id));

-- History ------------------------------------------------------------------
--
-- Each view has the rows of a live table and its archive. The privileges of the tables apply. A view does not gain the new
-- columns of its tables: a migration replaces it if a reader needs one, and otherwise its columns must be listed here.

CREATE VIEW leasehold.all_runs WITH (security_invoker) AS
  SELECT * FROM leasehold.agent_runs UNION ALL SELECT * FROM leasehold.archived_runs;
CREATE VIEW leasehold.all_run_journal WITH (security_invoker) AS
  SELECT * FROM leasehold.run_journal UNION ALL SELECT * FROM leasehold.archived_run_journal;
CREATE VIEW leasehold.all_lease_journal WITH (security_invoker) AS
  SELECT * FROM leasehold.lease_journal UNION ALL SELECT * FROM leasehold.archived_lease_journal;
CREATE VIEW leasehold.all_run_events WITH (security_invoker) AS
  SELECT event_id, run_id, task_id, name, key, data, sender, to_task, child_run_id, received, created_at, from_submitter FROM leasehold.run_events
  UNION ALL
  SELECT event_id, run_id, task_id, name, key, data, sender, to_task, child_run_id, received, created_at, from_submitter FROM leasehold.archived_run_events;
CREATE VIEW leasehold.all_operations WITH (security_invoker) AS
  SELECT * FROM leasehold.tool_operations UNION ALL SELECT * FROM leasehold.archived_operations;
CREATE VIEW leasehold.all_operation_journal WITH (security_invoker) AS
  SELECT * FROM leasehold.operation_journal UNION ALL SELECT * FROM leasehold.archived_operation_journal;
CREATE VIEW leasehold.all_operation_desk WITH (security_invoker) AS
  SELECT * FROM leasehold.operation_desk UNION ALL SELECT * FROM leasehold.archived_operation_desk;

-- Digests ------------------------------------------------------------------

-- The digest of each archived task (archive/digest.sql). The task's own row stays in agent_tasks.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_tasks (
  task_id        text COLLATE "C" PRIMARY KEY REFERENCES leasehold.agent_tasks,
  archived_at    timestamptz NOT NULL,
  -- The number of its archived rows, and their hash (archive_digest).
  digest         text NOT NULL,
  -- Selects the list of columns that the digest covers.
  digest_version smallint NOT NULL
);
-- The tasks in the order of archiving, which an export follows.
CREATE INDEX archived_tasks_time_idx ON leasehold.archived_tasks (archived_at);

-- The digest of each run of a continue-as-new chain that was archived before its task (archive/chain.sql). The task's digest
-- leaves these runs out.
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.archived_chain_runs (
  run_id         uuid PRIMARY KEY,
  task_id        text COLLATE "C" NOT NULL,
  archived_at    timestamptz NOT NULL,
  -- As in archived_tasks.
  digest         text NOT NULL,
  digest_version smallint NOT NULL,
  -- For a run that continued as new: itself and the runs that moved with it (chain_segment). Otherwise null.
  segment        uuid[]
);
-- The runs in the order of archiving, which an export follows.
CREATE INDEX archived_chain_runs_time_idx ON leasehold.archived_chain_runs (archived_at);

-- Retention ----------------------------------------------------------------

-- The deduplication keys of the signals that purged runs have received, while their task still exists (mark_survivors).
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.purged_signal_keys (
  task_id     text COLLATE "C" NOT NULL,
  key         text COLLATE "C" NOT NULL,
  name        text COLLATE "C" NOT NULL,
  -- Distinguishes a duplicate of the signal from a reuse of its key with other data.
  data_digest bytea NOT NULL,
  purged_at   timestamptz NOT NULL,
  PRIMARY KEY (task_id, key, name)
);
-- The keys that expire_records deletes.
CREATE INDEX purged_signal_keys_time_idx ON leasehold.purged_signal_keys (purged_at);

-- One row. Every transaction that archives or purges locks it first, so they run one at a time (lock_retention).
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.retention_state (
  only_row         boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  -- The number of rows in archived_tasks. It is first counted when the functions are installed.
  archived_tasks   bigint,
  -- The newest archived_at. Later transactions use later times, even if the clock is set back.
  archived_through timestamptz,
  -- A verified export has everything that was archived up to this time.
  exported_through timestamptz,
  -- The newest archived_at of anything that has been purged.
  purged_through   timestamptz,
  -- The transaction that the triggers allow to delete history (allow_deletes).
  purging          xid8,
  -- purge_audit has read the entries up to audit_through since audit_began_at, with these ages.
  audit_through    bigint,
  audit_began_at   timestamptz,
  audit_ages_ms    bigint[]
) WITH (fillfactor = 20);

-- The runs that a pass has skipped, because archiving or purging them raised an error (archive/pass.sql).
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.retention_failures (
  run_id    uuid PRIMARY KEY,
  task_id   text COLLATE "C" NOT NULL,
  action    text NOT NULL CHECK (action IN ('archive','purge')),
  error     text NOT NULL,
  failed_at timestamptz NOT NULL
);

-- The ranges of runs, with after < run_id <= through, in which a pass has found no candidate (archive/range.sql).
-- Writers: reconcilers, operators.
CREATE TABLE leasehold.kept_ranges (
  -- A digest of the kind of pass, and of the selectors of its rules.
  scan     bytea NOT NULL,
  after    uuid NOT NULL,
  through  uuid NOT NULL,
  -- For each rule, a time before which none of its possible candidates has ended.
  oldest   timestamptz[] NOT NULL,
  -- The range expires a day after this time.
  found_at timestamptz NOT NULL,
  PRIMARY KEY (scan, through)
);
-- The expired ranges, which keep_range deletes.
CREATE INDEX kept_ranges_time_idx ON leasehold.kept_ranges (found_at);

-- The size of the schema over the last two days, sampled at most every half hour (archive/storage.sql).
-- Writers: reconcilers.
CREATE TABLE leasehold.storage_samples (
  taken_at timestamptz PRIMARY KEY,
  bytes    bigint NOT NULL
);
