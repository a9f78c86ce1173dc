-- +goose Up

-- Live runs that have been blocked because their code did not fit the journal. The run's last
-- journal entry says whether it still is (block.sql).
CREATE TABLE leasehold.run_blocks (
  run_id  uuid PRIMARY KEY,
  -- The mismatch that an operator let the run continue past.
  allowed jsonb
);
GRANT SELECT ON leasehold.run_blocks TO leasehold_auditor, leasehold_operator;
