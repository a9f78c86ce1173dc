-- +goose Up

-- A reconciler's heartbeat file is compared with these columns. See migrations/tables/base.sql.
ALTER TABLE leasehold.database_gate
  ADD COLUMN accepted_at timestamptz NOT NULL DEFAULT 'epoch',
  ADD COLUMN missing_beat bigint NOT NULL DEFAULT 0;

-- +goose Down

-- The previous release would take such a database for the original, and repeat its calls.
-- +goose StatementBegin
DO $$
BEGIN
  IF EXISTS (SELECT FROM leasehold.database_gate WHERE missing_beat > 0) THEN
    RAISE EXCEPTION 'this database has lost commits: run leasehold failover recover first';
  END IF;
END $$;
-- +goose StatementEnd
ALTER TABLE leasehold.database_gate DROP COLUMN accepted_at, DROP COLUMN missing_beat;
