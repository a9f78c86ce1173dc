package store

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// Oldest first: what has waited longest is decided next. A settled operation stays while its run
// waits for it.
//
// -- name: BrowseInbox
const browseInboxSQL = `WITH doubts AS MATERIALIZED (
    SELECT x.operation_id, x.unknown_since AS since FROM leasehold.tool_operations x
    WHERE x.status = 'unknown' AND x.attention IS NOT NULL AND (x.settled_at IS NULL OR EXISTS (
      SELECT FROM leasehold.run_waits w WHERE w.run_id = x.run_id AND x.operation_id = ANY (w.operations)))
    ORDER BY x.unknown_since LIMIT 1000),
  approvals AS MATERIALIZED (
    SELECT x.operation_id, x.created_at AS since FROM leasehold.tool_operations x
    WHERE x.status = 'prepared' AND (x.hold IS NOT NULL OR x.approved_until IS NOT NULL)
      AND (x.hold IN ('approval','intent','failover') OR x.approved_until <= clock_timestamp())
    ORDER BY x.created_at LIMIT 1000),
  contradictions AS MATERIALIZED (
    SELECT c.operation_id, min(c.created_at) AS since FROM (
      SELECT y.operation_id, y.created_at FROM leasehold.operation_journal y
      WHERE y.kind = 'contradiction' ORDER BY y.created_at DESC LIMIT 1000) c
    WHERE NOT EXISTS (SELECT FROM leasehold.audit_log a WHERE a.operation_id = c.operation_id AND a.created_at > c.created_at)
    GROUP BY c.operation_id),
  listed AS MATERIALIZED (
    SELECT w.* FROM (
      SELECT 'decision' AS waiting, d.* FROM doubts d UNION ALL
      SELECT 'approval', a.* FROM approvals a UNION ALL
      SELECT 'contradiction', c.* FROM contradictions c) w
    LEFT JOIN LATERAL (SELECT x.snoozed_until FROM leasehold.operation_desk x WHERE x.operation_id = w.operation_id OFFSET 0) k ON true
    WHERE $1 OR w.waiting = 'contradiction' OR k.snoozed_until IS NULL OR k.snoozed_until <= clock_timestamp())
  SELECT l.waiting, ` + browsedOperation + `
  FROM listed l
  CROSS JOIN LATERAL (SELECT x.* FROM leasehold.tool_operations x WHERE x.operation_id = l.operation_id OFFSET 0) o` +
	besideOperation + `
  ORDER BY l.since, o.operation_id`

// BrowseInbox lists what needs a person, oldest first: at most 1,000 of each kind.
// asleep brings those that somebody has put off, too. What is in the archive is
// listed by [Store.ListOperations] (Contradicted).
func (s *Store) BrowseInbox(ctx context.Context, asleep bool) ([]InboxItem, error) {
	return query(ctx, s.pool, true, "browse the inbox", func(int) (string, []any) {
		return browseInboxSQL, []any{asleep}
	}, func(row pgx.CollectableRow) (InboxItem, error) {
		var i InboxItem
		err := row.Scan(append([]any{(*string)(&i.Waiting)}, operationTargets(&i.OperationView)...)...)
		return i, err
	})
}
