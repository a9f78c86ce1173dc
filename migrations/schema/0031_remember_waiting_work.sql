-- +goose NO TRANSACTION
-- +goose Up

SET lock_timeout = '100ms';

-- What a waiting repeat was last found to wait for (operation/repeat_wait.sql). Empty if it is due for a check.
ALTER TABLE leasehold.operation_intents ADD COLUMN IF NOT EXISTS awaits text COLLATE "C" NOT NULL DEFAULT '';

-- purge_audit has read the entries up to audit_through since audit_began_at, with these ages.
ALTER TABLE leasehold.retention_state
  ADD COLUMN IF NOT EXISTS audit_through  bigint,
  ADD COLUMN IF NOT EXISTS audit_began_at timestamptz,
  ADD COLUMN IF NOT EXISTS audit_ages_ms  bigint[];

-- An interrupted build leaves an invalid index. A finished one is kept.
-- +goose StatementBegin
DO $$ BEGIN
  IF (SELECT NOT indisvalid FROM pg_index WHERE indexrelid = to_regclass('leasehold.operation_intents_awaits_idx')) THEN
    DROP INDEX leasehold.operation_intents_awaits_idx;
  END IF;
  IF (SELECT NOT indisvalid FROM pg_index WHERE indexrelid = to_regclass('leasehold.operation_intents_waiter_idx')) THEN
    DROP INDEX leasehold.operation_intents_waiter_idx;
  END IF;
END $$;
-- +goose StatementEnd

SET lock_timeout = '1min';
CREATE INDEX CONCURRENTLY IF NOT EXISTS operation_intents_awaits_idx ON leasehold.operation_intents (awaits, created_at, operation_id)
  WHERE turn IS NULL AND repeats IS NULL;
CREATE INDEX CONCURRENTLY IF NOT EXISTS operation_intents_waiter_idx ON leasehold.operation_intents (tenant_id, tool_name, intent, created_at, operation_id)
  WHERE turn IS NULL AND repeats IS NULL;
DROP INDEX CONCURRENTLY IF EXISTS leasehold.operation_intents_waiting_idx;

-- The intents whose repeats are to be checked again. Writers only insert, so they never wait.
CREATE TABLE IF NOT EXISTS leasehold.intent_changes (
  tenant_id text COLLATE "C" NOT NULL,
  tool_name text COLLATE "C" NOT NULL,
  intent    text COLLATE "C" NOT NULL,
  change_id uuid PRIMARY KEY DEFAULT gen_random_uuid()
);

-- The last repeat that each sweep has read. A sweep without a row starts at the oldest.
CREATE TABLE IF NOT EXISTS leasehold.repeat_sweeps (
  awaits       text COLLATE "C" PRIMARY KEY,
  created_at   timestamptz NOT NULL,
  operation_id text COLLATE "C" NOT NULL
) WITH (fillfactor = 20);
GRANT SELECT ON leasehold.intent_changes, leasehold.repeat_sweeps TO leasehold_auditor, leasehold_operator;

-- The operations of a lane with starts_at <= updated_at < ends_at wait for unknown operations (operation/blocked.sql).
CREATE TABLE IF NOT EXISTS leasehold.blocked_ranges (
  tool_name text COLLATE "C" NOT NULL,
  lane      text COLLATE "C" NOT NULL,
  starts_at timestamptz NOT NULL,
  ends_at   timestamptz NOT NULL,
  found_at  timestamptz NOT NULL,
  PRIMARY KEY (tool_name, lane)
) WITH (fillfactor = 50);

-- Resources that those ranges may still count as blocked. oldest is the updated_at of their next operation.
CREATE TABLE IF NOT EXISTS leasehold.freed_resources (
  tool_name text COLLATE "C" NOT NULL,
  oldest    timestamptz NOT NULL,
  change_id uuid NOT NULL DEFAULT gen_random_uuid(),
  PRIMARY KEY (tool_name, change_id)
);
GRANT SELECT ON leasehold.blocked_ranges, leasehold.freed_resources TO leasehold_auditor, leasehold_operator;

-- Runs with after < run_id <= through, among which a pass has found no candidate (archive/range.sql).
CREATE TABLE IF NOT EXISTS leasehold.kept_ranges (
  -- A digest of the kind of pass, and of the selectors of its rules.
  scan     bytea NOT NULL,
  after    uuid NOT NULL,
  through  uuid NOT NULL,
  -- For each rule, a time before which none of its possible candidates has ended.
  oldest   timestamptz[] NOT NULL,
  found_at timestamptz NOT NULL,
  PRIMARY KEY (scan, through)
);
CREATE INDEX IF NOT EXISTS kept_ranges_time_idx ON leasehold.kept_ranges (found_at);
GRANT SELECT ON leasehold.kept_ranges TO leasehold_auditor, leasehold_operator;
