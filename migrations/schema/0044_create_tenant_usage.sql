-- +goose Up

-- A tenant's token bucket for a tool with fleet.tenant_rate (operation/tenant_rate.sql). Without a row, the bucket is
-- full and no call is throttled.
CREATE TABLE leasehold.tenant_usage (
  tool_name      text COLLATE "C" NOT NULL,
  tenant_id      text COLLATE "C" NOT NULL,
  tokens         double precision NOT NULL,
  counted_at     timestamptz NOT NULL,
  -- Until then, claims leave a token for a resend that was refused.
  reserved_until timestamptz,
  -- When a claim next returns throttled calls to their lanes, or deletes the row.
  due_at         timestamptz NOT NULL,
  PRIMARY KEY (tool_name, tenant_id)
) WITH (fillfactor = 50);
CREATE INDEX tenant_usage_due_idx ON leasehold.tenant_usage (tool_name, due_at);
GRANT SELECT ON leasehold.tenant_usage TO leasehold_auditor, leasehold_operator;
