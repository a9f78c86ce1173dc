-- +goose Up

-- Long-running processes, and stopped ones whose rules have not lapsed (cluster/rule_report.sql).
CREATE TABLE leasehold.process_reports (
  process_id uuid PRIMARY KEY,
  name       text NOT NULL,
  role       text NOT NULL,
  -- The application_name of its connections.
  program    text NOT NULL,
  edition    integer NOT NULL,
  started_at timestamptz NOT NULL,
  expires_at timestamptz NOT NULL,
  dismissed  boolean NOT NULL DEFAULT false
);

-- What a process has configured for a tool or pattern. The subject '(retention)' has a reconciler's retention.
CREATE TABLE leasehold.rule_reports (
  subject    text COLLATE "C" NOT NULL,
  process_id uuid NOT NULL REFERENCES leasehold.process_reports ON DELETE CASCADE,
  rules      jsonb NOT NULL,
  -- How long others have reported the subject since this process stopped, as of counted_at.
  outlived   interval NOT NULL DEFAULT '0',
  counted_at timestamptz,
  PRIMARY KEY (subject, process_id)
);
CREATE INDEX rule_reports_process_idx ON leasehold.rule_reports (process_id);

-- The combination of a tool's reports.
CREATE TABLE leasehold.tool_rules (
  tool_name         text COLLATE "C" PRIMARY KEY,
  rules             jsonb NOT NULL,
  -- The part of the rules that goes into an operation's capabilities.
  required          jsonb NOT NULL,
  -- Intents from before this time were computed in another way.
  intent_changed_at timestamptz,
  -- Tasks from before this time may lack what the keys need.
  keys_changed_at   timestamptz
);

-- The sender's contract of an operation that a reconciler has reserved (operation/sender.sql).
CREATE TABLE leasehold.operation_senders (
  operation_id text COLLATE "C" PRIMARY KEY REFERENCES leasehold.tool_operations ON DELETE CASCADE,
  -- The contract of the attempts that may have been executed. Null if their sender reported none.
  contract     text,
  -- The last reconciler cannot rely on that contract.
  differs      boolean NOT NULL
);

-- The contracts that senders had reported for each tool when the surviving history ends.
ALTER TABLE leasehold.lost_history ADD COLUMN senders jsonb;

CREATE INDEX operation_holds_rule_idx ON leasehold.operation_holds (operation_id) WHERE reason = 'rule';

GRANT SELECT ON leasehold.process_reports, leasehold.rule_reports, leasehold.tool_rules, leasehold.operation_senders
  TO leasehold_auditor, leasehold_operator;
