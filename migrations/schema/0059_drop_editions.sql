-- +goose Up

-- Processes of the previous release cannot report their rules without these columns, so this file comes last in its release.
ALTER TABLE leasehold.process_reports DROP COLUMN edition, DROP COLUMN fleet_edition, DROP COLUMN has_tools;

-- +goose Down

-- The remaining reports have the behaviour that the previous release calls edition 2.
ALTER TABLE leasehold.process_reports
  ADD COLUMN edition integer NOT NULL DEFAULT 2,
  ADD COLUMN has_tools boolean NOT NULL DEFAULT true,
  ADD COLUMN fleet_edition integer;
ALTER TABLE leasehold.process_reports ALTER edition DROP DEFAULT;
