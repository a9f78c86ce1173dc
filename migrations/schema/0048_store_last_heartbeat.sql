-- +goose Up

-- The time of the witness's last heartbeat before a loss, by the clock of the old database. It is null if that is not known.
-- A lost signal that an operator repeats counts as accepted at this time, unless the operator gives another.
ALTER TABLE leasehold.lost_history ADD COLUMN last_heartbeat_at timestamptz;

-- Set if a repeated signal of the task counts as in time, although a timeout may have come first in the lost history.
ALTER TABLE leasehold.failover_tasks ADD COLUMN assumed_in_time boolean NOT NULL DEFAULT false;

-- What a lookup has found under an id that may have stood for another request. It is only shown to the operator who must decide that.
ALTER TABLE leasehold.lost_effects ADD COLUMN unproven_result jsonb;
