-- +goose NO TRANSACTION
-- +goose Up

SET lock_timeout = '1min';
DROP INDEX CONCURRENTLY IF EXISTS leasehold.tool_operations_lane_idx;
CREATE INDEX CONCURRENTLY tool_operations_lane_idx ON leasehold.tool_operations (tool_name, lane, updated_at)
  WHERE status = 'prepared' AND hold IS NULL;

-- Finds the oldest operation on a resource, whatever its lane.
DROP INDEX CONCURRENTLY IF EXISTS leasehold.tool_operations_resource_queue_idx;
CREATE INDEX CONCURRENTLY tool_operations_resource_queue_idx
  ON leasehold.tool_operations (tool_name, resource_key, updated_at, operation_id)
  WHERE resource_key IS NOT NULL AND status = 'prepared' AND hold IS NULL;

DROP INDEX CONCURRENTLY IF EXISTS leasehold.tool_operations_prepared_idx;
