-- +goose Up

-- Rows that are older than these columns have NULL.

-- The sender of the signal may not answer questions.
ALTER TABLE leasehold.pending_signals ADD COLUMN from_submitter boolean;
ALTER TABLE leasehold.run_events ADD COLUMN from_submitter boolean;

-- Leasehold took an action that an operator can take too: cancel, retry, purge or forget.
ALTER TABLE leasehold.audit_log ADD COLUMN automatic boolean;
