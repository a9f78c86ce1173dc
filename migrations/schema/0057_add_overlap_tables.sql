-- +goose Up

-- tables/order.sql describes the tables.
CREATE TABLE leasehold.busy_resources (
  resource_hash bigint PRIMARY KEY,
  busy_until    timestamptz NOT NULL
);

CREATE TABLE leasehold.resend_probes (
  tool_name    text COLLATE "C" NOT NULL,
  tenant_id    text COLLATE "C" NOT NULL,
  operation_id text COLLATE "C" NOT NULL,
  granted_at   timestamptz NOT NULL,
  PRIMARY KEY (tool_name, tenant_id)
);

CREATE TABLE leasehold.resend_successes (
  tenant_id    text COLLATE "C" NOT NULL,
  tool_name    text COLLATE "C" NOT NULL,
  succeeded_at timestamptz NOT NULL,
  PRIMARY KEY (tenant_id, tool_name)
) WITH (fillfactor = 50);

-- +goose Down

-- +goose StatementBegin
DO $$
DECLARE
  -- The previous release assumes that only a call's newest attempt can still take effect.
  v_calls text := (
    SELECT string_agg(DISTINCT o.operation_id, ', ') FROM leasehold.tool_operations o JOIN leasehold.operation_journal j USING (operation_id)
    WHERE o.capabilities ? 'repeatable' AND j.kind = 'resend' AND (j.evidence ->> 'earlier_until')::timestamptz > now());
BEGIN
  IF v_calls IS NOT NULL THEN
    RAISE EXCEPTION 'earlier attempts of these calls may still be in flight; try again when their max_request has passed: %', v_calls;
  END IF;
END $$;
-- +goose StatementEnd

DROP TABLE leasehold.busy_resources, leasehold.resend_probes, leasehold.resend_successes;
