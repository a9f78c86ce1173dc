-- +goose Up

-- Each view has the rows of a live table and its archive. A migration that adds a column replaces the view
-- if a reader needs that column. The tables' own privileges apply.
CREATE VIEW leasehold.all_runs WITH (security_invoker) AS
  SELECT * FROM leasehold.agent_runs UNION ALL SELECT * FROM leasehold.archived_runs;
CREATE VIEW leasehold.all_run_journal WITH (security_invoker) AS
  SELECT * FROM leasehold.run_journal UNION ALL SELECT * FROM leasehold.archived_run_journal;
CREATE VIEW leasehold.all_lease_journal WITH (security_invoker) AS
  SELECT * FROM leasehold.lease_journal UNION ALL SELECT * FROM leasehold.archived_lease_journal;
CREATE VIEW leasehold.all_run_events WITH (security_invoker) AS
  SELECT * FROM leasehold.run_events UNION ALL SELECT * FROM leasehold.archived_run_events;
CREATE VIEW leasehold.all_operations WITH (security_invoker) AS
  SELECT * FROM leasehold.tool_operations UNION ALL SELECT * FROM leasehold.archived_operations;
CREATE VIEW leasehold.all_operation_journal WITH (security_invoker) AS
  SELECT * FROM leasehold.operation_journal UNION ALL SELECT * FROM leasehold.archived_operation_journal;
CREATE VIEW leasehold.all_operation_desk WITH (security_invoker) AS
  SELECT * FROM leasehold.operation_desk UNION ALL SELECT * FROM leasehold.archived_operation_desk;

GRANT SELECT ON leasehold.all_runs, leasehold.all_run_journal, leasehold.all_lease_journal, leasehold.all_run_events,
  leasehold.all_operations, leasehold.all_operation_journal, leasehold.all_operation_desk TO leasehold_auditor, leasehold_operator;
