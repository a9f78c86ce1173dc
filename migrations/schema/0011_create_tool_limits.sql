-- +goose Up

-- Usage of a tool's fleet-wide limits (tool_limit.sql). The limits themselves are configuration.
CREATE TABLE leasehold.tool_usage (
  tool_name      text COLLATE "C" PRIMARY KEY,
  -- The token bucket at counted_at. Null: it is full.
  tokens         double precision,
  counted_at     timestamptz,
  -- Resends that may be in flight, and the reconcile owner of each.
  resend_ids     text[] NOT NULL DEFAULT '{}',
  resend_owners  text[] NOT NULL DEFAULT '{}',
  -- Until then, claims leave room for one resend that was refused.
  reserved_until timestamptz
) WITH (fillfactor = 20);

-- The limit that a dispatcher last reported as a tool's bottleneck. Only the console reads it.
CREATE TABLE leasehold.tool_bottlenecks (
  tool_name  text COLLATE "C" PRIMARY KEY,
  limited_by text NOT NULL CHECK (limited_by IN ('slots','rate','dispatcher.slots','fleet.slots','fleet.rate')),
  expires_at timestamptz NOT NULL
);
GRANT SELECT ON leasehold.tool_usage, leasehold.tool_bottlenecks TO leasehold_auditor, leasehold_operator;
