-- +goose NO TRANSACTION
-- +goose Up

-- The runs that were queued before this migration take their turns as one tenant (run/turn.sql).
SET lock_timeout = '100ms';
ALTER TABLE leasehold.run_queue ADD COLUMN IF NOT EXISTS tenant_id text COLLATE "C" NOT NULL DEFAULT '';

SET lock_timeout = '1min';
DROP INDEX CONCURRENTLY IF EXISTS leasehold.run_queue_tenant_idx;
CREATE INDEX CONCURRENTLY run_queue_tenant_idx ON leasehold.run_queue (workflow, queue, priority, tenant_id, run_created_at, available_at)
  WHERE ready;
