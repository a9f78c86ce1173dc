-- +goose NO TRANSACTION
-- +goose Up

-- Finds a request by the name of its reply (task/follow.sql). Other signals have no entry.
SET lock_timeout = '1min';
DROP INDEX CONCURRENTLY IF EXISTS leasehold.run_events_reply_idx;
CREATE INDEX CONCURRENTLY run_events_reply_idx
  ON leasehold.run_events (("left"(task_id || ' ' || (data ->> 'reply_to'), 600) COLLATE "C")) WHERE starts_with(data ->> 'reply_to', 'reply.');
