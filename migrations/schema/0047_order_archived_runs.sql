-- +goose NO TRANSACTION
-- +goose Up

SET lock_timeout = '100ms';

-- An interrupted build leaves an invalid index. A finished one is kept.
-- +goose StatementBegin
DO $$ BEGIN
  IF (SELECT NOT indisvalid FROM pg_index WHERE indexrelid = to_regclass('leasehold.archived_runs_task_created_idx')) THEN
    DROP INDEX leasehold.archived_runs_task_created_idx;
  END IF;
END $$;
-- +goose StatementEnd

-- Finds the oldest or newest archived runs of a task without reading the others (has_one_lineage, published_value).
SET lock_timeout = '1min';
CREATE INDEX CONCURRENTLY IF NOT EXISTS archived_runs_task_created_idx ON leasehold.archived_runs (task_id, created_at DESC);
DROP INDEX CONCURRENTLY IF EXISTS leasehold.archived_runs_task_idx;
