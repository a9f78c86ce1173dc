-- +goose Up

-- The time of the witness's last heartbeat before a loss, by the clock of the old database. It is null if that is not known.
-- A lost signal that an operator repeats counts as accepted at this time, unless the operator gives another.
ALTER TABLE leasehold.lost_history ADD COLUMN last_heartbeat_at timestamptz;

-- Set if only that default time has made a repeated signal of the task come before the timeout of its wait.
ALTER TABLE leasehold.failover_tasks ADD COLUMN timed_by_heartbeat boolean NOT NULL DEFAULT false;
