-- +goose Up

-- The OIDs that this table and its database had when the gate last accepted them (cluster/copy.sql).
-- A dump keeps these numbers, while a restore gives the table a new OID.
ALTER TABLE leasehold.database_gate
  ADD COLUMN table_oid    bigint NOT NULL DEFAULT 0,
  ADD COLUMN database_oid bigint NOT NULL DEFAULT 0;

UPDATE leasehold.database_gate g
SET table_oid = g.tableoid::bigint,
    database_oid = (SELECT d.oid::bigint FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database());
