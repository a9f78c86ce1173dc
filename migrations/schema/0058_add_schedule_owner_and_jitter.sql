-- +goose Up

-- tables/submission.sql describes the columns.
ALTER TABLE leasehold.schedules
  ADD COLUMN keeps_owner boolean NOT NULL DEFAULT false,
  ADD COLUMN jitter_ms bigint NOT NULL DEFAULT 0,
  ADD COLUMN offset_ms bigint NOT NULL DEFAULT 0;

-- +goose Down

-- The previous release counts a tick's delay from the tick, so it must not wait for the offset. Owners remain in authors.
UPDATE leasehold.schedules s SET due_at = s.due_at - s.offset_ms * interval '1 ms' WHERE s.offset_ms > 0;
ALTER TABLE leasehold.schedules DROP COLUMN keeps_owner, DROP COLUMN jitter_ms, DROP COLUMN offset_ms;
