-- +goose Up

ALTER TABLE leasehold.lost_history
  -- acknowledged_at keeps the first of several losses. Null if an earlier schema has recorded the loss.
  ADD COLUMN last_acknowledged_at timestamptz,
  -- Runs up to this id belong to families that have survived. Their writes are looked up before they are sent
  -- (cluster/lost_reconcile.sql). Null turns that off.
  ADD COLUMN last_survivor uuid,
  -- Whether tasks wait for the confirmation before they succeed, and when it was given (cluster/lost_confirm.sql).
  ADD COLUMN defers_success boolean NOT NULL DEFAULT false,
  ADD COLUMN confirmed_at timestamptz,
  -- The tools whose whole list an audit has read.
  ADD COLUMN listed_tools text[] NOT NULL DEFAULT '{}',
  -- The tools with once_within whose calls are no longer held outside the families in recovery.
  ADD COLUMN cleared_tools text[] NOT NULL DEFAULT '{}';

ALTER TABLE leasehold.operation_holds
  -- For the hold 'lookup': when a reconciler may take it, and how many lookups have failed in a row.
  ADD COLUMN due_at timestamptz NOT NULL DEFAULT now(),
  ADD COLUMN failures integer NOT NULL DEFAULT 0,
  -- For the hold 'failover': why its lookup was inconclusive, and an operator's answer with its actor and reason.
  ADD COLUMN finding text,
  ADD COLUMN answer jsonb;
CREATE INDEX operation_holds_lookup_idx ON leasehold.operation_holds (due_at) WHERE reason = 'lookup';
