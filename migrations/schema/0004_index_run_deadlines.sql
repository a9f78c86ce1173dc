-- +goose NO TRANSACTION
-- +goose Up

-- A concurrent build waits for older transactions, and blocks no query meanwhile.
SET lock_timeout = '1min';
DROP INDEX CONCURRENTLY IF EXISTS leasehold.agent_runs_deadline_idx;
CREATE INDEX CONCURRENTLY agent_runs_deadline_idx ON leasehold.agent_runs (deadline)
  WHERE deadline IS NOT NULL AND finished_at IS NULL;
