-- +goose NO TRANSACTION
-- +goose Up

-- The runs that were queued before this migration take their turns as one tenant (run/turn.sql).
SET lock_timeout = '100ms';
ALTER TABLE leasehold.run_queue ADD COLUMN IF NOT EXISTS tenant_id text COLLATE "C" NOT NULL DEFAULT '';

-- An interrupted build leaves an invalid index. A finished one is kept.
-- +goose StatementBegin
DO $$ BEGIN
  IF (SELECT NOT indisvalid FROM pg_index WHERE indexrelid = to_regclass('leasehold.run_queue_tenant_idx')) THEN
    DROP INDEX leasehold.run_queue_tenant_idx;
  END IF;
END $$;
-- +goose StatementEnd

SET lock_timeout = '1min';
CREATE INDEX CONCURRENTLY IF NOT EXISTS run_queue_tenant_idx ON leasehold.run_queue (workflow, queue, priority, tenant_id, run_created_at, available_at)
  WHERE ready;
