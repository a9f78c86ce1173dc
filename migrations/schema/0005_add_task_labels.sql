-- +goose NO TRANSACTION
-- +goose Up

-- An object of text values, or NULL for none. A task's row is never archived, so no digest covers it.
SET lock_timeout = '100ms';
ALTER TABLE leasehold.agent_tasks ADD COLUMN IF NOT EXISTS labels jsonb;

-- Tasks without labels have no index entry. With fastupdate, an occasional write would have to
-- flush the pending list while it holds its locks.
SET lock_timeout = '1min';
DROP INDEX CONCURRENTLY IF EXISTS leasehold.agent_tasks_labels_idx;
CREATE INDEX CONCURRENTLY agent_tasks_labels_idx ON leasehold.agent_tasks USING gin (labels jsonb_path_ops)
  WITH (fastupdate = off) WHERE labels IS NOT NULL;
