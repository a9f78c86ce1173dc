-- +goose Up

-- The priority and tenant of the operation's run (lane_of in operation_claim.sql). Existing rows
-- share one lane at priority 0.
ALTER TABLE leasehold.tool_operations ADD COLUMN lane text COLLATE "C" NOT NULL DEFAULT '80000000';
