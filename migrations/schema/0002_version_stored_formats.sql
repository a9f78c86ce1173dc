-- +goose Up

-- The journal format that a worker must understand to replay this run.
ALTER TABLE leasehold.agent_runs ADD COLUMN journal_format smallint NOT NULL DEFAULT 1;

-- The column list that the task's digest covers (archive_digest.sql).
ALTER TABLE leasehold.archived_tasks ADD COLUMN digest_version smallint NOT NULL DEFAULT 1;
-- The functions of protocol 1 stay installed until the end of `migrate up`, and would hash
-- the new columns too. Without a default they cannot archive anything in the meantime.
ALTER TABLE leasehold.archived_tasks ALTER COLUMN digest_version DROP DEFAULT;
