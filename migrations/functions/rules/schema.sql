-- Reported input schemas. Workers check requests against the schemas, because SQL cannot. A request that fits no schema is called
-- a misfit. It waits with the hold 'rule' if the schemas are newer than its task, or while only some processes have a schema.

CREATE OR REPLACE FUNCTION leasehold.text_digest(p_text text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, leasehold, pg_temp AS
$$ SELECT 'sha256:' || left(encode(sha256(convert_to(p_text, 'UTF8')), 'hex'), 32) $$;

-- store_schema saves the input schema of the report p_rules in reported_schemas. It returns p_rules with the schema replaced by
-- its digest.
CREATE OR REPLACE FUNCTION leasehold.store_schema(p_rules jsonb) RETURNS jsonb
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
DECLARE
  v_digest text := text_digest(p_rules ->> 'input_schema');
BEGIN
  IF v_digest IS NULL THEN
    RETURN p_rules;
  END IF;
  INSERT INTO reported_schemas VALUES (v_digest, p_rules ->> 'input_schema') ON CONFLICT DO NOTHING;
  RETURN p_rules || jsonb_build_object('input_schema', v_digest);
END $$;

-- schemas_in_force returns a tool's schemas, with the members of rules.schemasInForce.
CREATE OR REPLACE FUNCTION leasehold.schemas_in_force(p_tool text) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS $$
  SELECT jsonb_build_object('disputed', 'checks_input' = ANY (t.disputed), 'changed_at', t.schemas_changed_at, 'bodies', ARRAY(
    SELECT coalesce((SELECT s.body FROM reported_schemas s WHERE s.digest = d.value), d.value)
    FROM (SELECT DISTINCT r.rules ->> 'input_schema' FROM rule_reports r WHERE r.subject = p_tool AND r.rules ? 'input_schema') d(value) ORDER BY 1))
  FROM (SELECT) one LEFT JOIN rules_of(p_tool) t ON true
$$;
GRANT EXECUTE ON FUNCTION leasehold.schemas_in_force TO leasehold_worker, leasehold_reconciler, leasehold_operator;

-- reported_mappings returns the distinct digests of the settings with which processes build a tool's requests.
CREATE OR REPLACE FUNCTION leasehold.reported_mappings(p_tool text) RETURNS text[]
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off AS
$$ SELECT ARRAY(SELECT DISTINCT r.rules ->> 'mapping' FROM rule_reports r WHERE r.subject = p_tool AND r.rules ? 'mapping') $$;
GRANT EXECUTE ON FUNCTION leasehold.reported_mappings TO leasehold_worker, leasehold_operator, leasehold_auditor;

-- hold_misfit holds a new operation whose request fits no schema. The schemas may have changed since the worker read
-- them, so a reconciler checks the request again (unchecked_misfits). A request with encrypted values is instead marked
-- as already checked against the current schemas. The reconciler cannot read such values, and might let an invalid one
-- pass.
CREATE OR REPLACE FUNCTION leasehold.hold_misfit(p leasehold.tool_operations) RETURNS void
LANGUAGE plpgsql VOLATILE SET search_path = pg_catalog, leasehold, pg_temp AS $$
BEGIN
  PERFORM add_hold(p.operation_id, 'rule');
  UPDATE operation_holds h SET misfits = coalesce((SELECT t.schemas FROM rules_of(p.tool_name) t WHERE p.request_body @? '$.**."$sealed"'), '{}')
  WHERE h.operation_id = p.operation_id AND h.reason = 'rule';
END $$;

-- unchecked_misfits returns the held requests that fit no input schema so far, but whose tool now has a schema that they were not
-- checked against. That happens after a rollback, for example.
CREATE OR REPLACE FUNCTION leasehold.unchecked_misfits() RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
  SELECT coalesce(jsonb_agg(m), '[]') FROM (
    SELECT h.operation_id AS id, o.tool_name AS tool, o.request_body AS request, t.schemas
    FROM operation_holds h, LATERAL (SELECT * FROM tool_operations x WHERE x.operation_id = h.operation_id OFFSET 0) o, rules_of(o.tool_name) t
    WHERE h.reason = 'rule' AND h.misfits IS NOT NULL AND o.status = 'prepared' AND NOT h.misfits @> t.schemas LIMIT 100) m
$$;
GRANT EXECUTE ON FUNCTION leasehold.unchecked_misfits TO leasehold_reconciler;

-- record_misfits stores the results of a reconciler's check of unchecked_misfits. Each item lists the schemas that its
-- request does not fit. The list is null if the request fits a schema, and the operation's hold can then be lifted. It
-- skips locked operations, and returns the number of the others.
CREATE OR REPLACE FUNCTION leasehold.record_misfits(p_checked jsonb) RETURNS bigint
LANGUAGE plpgsql VOLATILE SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
  v_locked text[] := ARRAY(
    SELECT o.operation_id FROM tool_operations o
    WHERE o.operation_id = ANY (ARRAY(SELECT c.id FROM jsonb_to_recordset(p_checked) AS c(id text))) FOR NO KEY UPDATE SKIP LOCKED);
BEGIN
  PERFORM enter_gate(false);
  UPDATE operation_holds h SET misfits = c.schemas FROM jsonb_to_recordset(p_checked) AS c(id text, schemas text[])
  WHERE h.operation_id = c.id AND c.id = ANY (v_locked) AND h.reason = 'rule' AND h.misfits IS NOT NULL;
  PERFORM lift_rule_holds(clock_timestamp());
  RETURN cardinality(v_locked);
END $$;
GRANT EXECUTE ON FUNCTION leasehold.record_misfits TO leasehold_reconciler;
