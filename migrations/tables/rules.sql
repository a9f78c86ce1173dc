-- The safety settings that processes report, and the rules in force that result.

-- The long-running processes, and the stopped ones whose rules have not lapsed (rules/report.sql).
-- Writers: workers, dispatchers, reconcilers, operators.
CREATE TABLE leasehold.process_reports (
  process_id    uuid PRIMARY KEY,
  name          text NOT NULL,
  role          text NOT NULL,
  -- The application_name of its connections.
  program       text NOT NULL,
  started_at    timestamptz NOT NULL,
  -- The process counts as live until then.
  expires_at    timestamptz NOT NULL,
  -- An operator has dropped its reports until it restarts (rules/dismissal.sql).
  dismissed     boolean NOT NULL DEFAULT false,
  -- The subjects in which it differs from the fleet. Null unless it was live when the reports were last combined.
  differing     text[]
);

-- The rules that a process has configured for one subject.
-- Writers: workers, dispatchers, reconcilers, operators.
CREATE TABLE leasehold.rule_reports (
  -- A tool, a pattern, or '(retention)' for a reconciler's retention rules.
  subject    text COLLATE "C" NOT NULL,
  process_id uuid NOT NULL REFERENCES leasehold.process_reports ON DELETE CASCADE,
  -- For a tool or pattern, the members of rules.Tool. The input schema is replaced by its digest.
  rules      jsonb NOT NULL,
  -- How long others have reported the subject since this process stopped, as of counted_at (lapse_reports).
  outlived   interval NOT NULL DEFAULT '0',
  counted_at timestamptz,
  PRIMARY KEY (subject, process_id)
);
-- The reports of a process.
CREATE INDEX rule_reports_process_idx ON leasehold.rule_reports (process_id);

-- Each reported input schema, stored once (rules/schema.sql). rule_reports and tool_rules refer to it by its digest.
-- Writers: workers, dispatchers, reconcilers, operators.
CREATE TABLE leasehold.reported_schemas (
  digest text COLLATE "C" PRIMARY KEY,
  body   text NOT NULL
);

-- The rules in force: the strictest combination of the reports of a tool or pattern (rules/combination.sql).
-- Writers: workers, dispatchers, reconcilers, operators.
CREATE TABLE leasehold.tool_rules (
  tool_name          text COLLATE "C" PRIMARY KEY,
  rules              jsonb NOT NULL,
  -- The part of the rules that goes into an operation's capabilities.
  required           jsonb NOT NULL,
  -- Intents from before this time were computed in another way. The doctor reports that.
  intent_changed_at  timestamptz,
  -- Tasks from before this time may lack the fields that intent_key and resource_key name.
  keys_changed_at    timestamptz,
  -- A digest of the reports that were combined. While it stays the same, they are not combined again.
  basis              text,
  -- The members of rules on which processes disagree (rules/dispute.sql).
  disputed           text[] NOT NULL DEFAULT '{}',
  -- The digests of the reported input schemas. Tasks from before schemas_changed_at could not know them.
  schemas            text[],
  schemas_changed_at timestamptz,
  -- When once_within was last shortened or removed (begin_relaxation).
  relaxed_at         timestamptz
);

-- The request fields that a rule in force has ever encrypted (rules/data_rule.sql). Senders decrypt no other field.
-- Writers: a trigger on tool_rules.
CREATE TABLE leasehold.encrypted_fields (
  tool_name text COLLATE "C" PRIMARY KEY,
  fields    text[] NOT NULL
);

-- How the settings of the reconciler that last reserved an unknown operation compare with those of the operation's sender
-- (rules/sender.sql). A contract is a digest of a tool's class, idempotency key settings and addresses.
-- Writers: reconcilers.
CREATE TABLE leasehold.operation_senders (
  operation_id  text COLLATE "C" PRIMARY KEY REFERENCES leasehold.tool_operations ON DELETE CASCADE,
  -- The contract of the attempts that may have been executed. Null if their sender reported none.
  contract      text,
  -- The reconciler cannot rely on that contract.
  differs       boolean NOT NULL,
  -- The digests of the call and the query that go with contract. Null if the sender reported none.
  paths         jsonb,
  -- The reconciler looks for the effect elsewhere.
  query_differs boolean NOT NULL DEFAULT false,
  -- The reconciler's own capabilities for the tool.
  promises      jsonb
);
