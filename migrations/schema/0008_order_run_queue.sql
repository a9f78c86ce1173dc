-- +goose NO TRANSACTION
-- +goose Up

-- The creation time of a run that has started. It is NULL for a new run, which therefore sorts last.
SET lock_timeout = '100ms';
ALTER TABLE leasehold.run_queue ADD COLUMN IF NOT EXISTS run_created_at timestamptz;

SET lock_timeout = '1min';
DROP INDEX CONCURRENTLY IF EXISTS leasehold.run_queue_order_idx;
CREATE INDEX CONCURRENTLY run_queue_order_idx ON leasehold.run_queue (workflow, queue, priority, run_created_at, available_at)
  WHERE ready;
DROP INDEX CONCURRENTLY IF EXISTS leasehold.run_queue_ready_idx;

-- Its result gains a column. No release has this function.
DROP FUNCTION IF EXISTS leasehold.finished_operations_v2;
