-- +goose Up

-- The runs whose compensation has ended without success. It lets the inbox find them without reading history.
CREATE TABLE leasehold.stopped_compensations (
  run_id     uuid PRIMARY KEY,
  stopped_at timestamptz NOT NULL
);
INSERT INTO leasehold.stopped_compensations
SELECT t.compensates, r.finished_at FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id
WHERE t.compensates IS NOT NULL AND r.status IN ('failed','cancelled');

-- The steps that an operator has chosen for the retry of a run, as a note that follows its journal (task/retry_plan.sql).
CREATE TABLE leasehold.retry_choices (
  run_id     uuid PRIMARY KEY,
  note       jsonb NOT NULL,
  created_at timestamptz NOT NULL
);

-- The steps whose request an operator has amended (operation/amend.sql).
CREATE TABLE leasehold.amended_steps (
  run_id  uuid NOT NULL,
  step_id text COLLATE "C" NOT NULL,
  PRIMARY KEY (run_id, step_id)
);
INSERT INTO leasehold.amended_steps
SELECT DISTINCT a.run_id, split_part(a.operation_id, '/', 3) FROM leasehold.audit_log a
WHERE a.action = 'amend' AND EXISTS (
  SELECT FROM leasehold.agent_runs r WHERE r.run_id = a.run_id UNION ALL SELECT FROM leasehold.archived_runs r WHERE r.run_id = a.run_id);

-- The resources of the rows of operation_intents whose tool has a resource_key (operation/comparison.sql).
CREATE TABLE leasehold.intent_resources (
  operation_id text COLLATE "C" PRIMARY KEY REFERENCES leasehold.operation_intents ON DELETE CASCADE,
  -- A hash of tenant, tool and resource.
  resource     bytea NOT NULL,
  created_at   timestamptz NOT NULL
);
CREATE INDEX intent_resources_resource_idx ON leasehold.intent_resources (resource, created_at);

-- Set by a purge, unless the request had an encrypted value.
ALTER TABLE leasehold.operation_intents ADD COLUMN request_digest text;

GRANT SELECT ON leasehold.stopped_compensations, leasehold.retry_choices, leasehold.amended_steps, leasehold.intent_resources
  TO leasehold_auditor, leasehold_operator;
