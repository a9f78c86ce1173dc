package doctor

const intentUnguardedSQL = `
  SELECT o.operation_id, o.status || CASE WHEN i.operation_id IS NULL THEN ', without a row in operation_intents'
      WHEN i.turn IS NULL THEN ', without a turn' ELSE ', waiting in spite of turn ' || i.turn END
  FROM checked_operations o LEFT JOIN leasehold.operation_intents i USING (operation_id)
  WHERE o.capabilities ? 'once_within_ms' AND o.status <> 'cancelled'
    AND (i.operation_id IS NULL OR (i.turn IS NULL) <> (o.hold IS NOT DISTINCT FROM 'repeat'))`

// repeatSentSQL finds operations that were sent although once_within should have stopped them. It compares each with
// the previous sent operation of its intent. The column turn numbers the successive holders of an intent.
//
// The check reports nothing if the earlier operation was settled. It also reports nothing if the earlier operation
// succeeded and has a compensation: only a search of the whole family would show whether the compensation ran. It
// cannot check a deliberate repeat of a purged operation.
const repeatSentSQL = `
  WITH sent AS NOT MATERIALIZED (
    SELECT * FROM leasehold.all_operations o WHERE o.first_send_at IS NOT NULL AND o.status <> 'failed_final' AND o.settled_at IS NULL)
  SELECT s.operation_id, 'sent at ' || s.first_send_at || '; ' || earlier.operation_id || ' has the same intent and is ' || earlier.status
  FROM checked_intents i
  CROSS JOIN LATERAL (SELECT * FROM sent x WHERE x.operation_id = i.operation_id OFFSET 0) s
  CROSS JOIN LATERAL (
    SELECT e.operation_id, e.compensable, o.status, o.updated_at FROM leasehold.operation_intents e
    CROSS JOIN LATERAL (SELECT * FROM sent x WHERE x.operation_id = e.operation_id OFFSET 0) o
    WHERE e.tenant_id = i.tenant_id AND e.tool_name = i.tool_name AND e.intent = i.intent
      AND e.turn <= i.turn AND (e.turn, e.operation_id) < (i.turn, i.operation_id)
    ORDER BY e.turn DESC LIMIT 1) earlier
  WHERE earlier.status <> 'succeeded' OR (i.follows IS DISTINCT FROM earlier.operation_id AND NOT earlier.compensable
    AND NOT EXISTS (SELECT FROM (
      SELECT x.kind FROM leasehold.all_operation_journal x WHERE x.operation_id = earlier.operation_id OFFSET 0) j WHERE j.kind = 'settle')
    AND (i.follows IS NULL OR EXISTS (SELECT FROM sent x WHERE x.operation_id = i.follows OFFSET 0))
    AND s.first_send_at < earlier.updated_at + (s.capabilities ->> 'once_within_ms')::bigint * interval '1 millisecond')`

const repeatOverdueSQL = `
  SELECT i.operation_id, 'waiting since ' || i.created_at || ' for ' || coalesce(h.id, 'a free intent')
  FROM leasehold.operation_intents i JOIN leasehold.tool_operations o USING (operation_id),
    leasehold.repeated_operation(i.operation_id) AS h(id)
  WHERE i.turn IS NULL AND i.repeats IS NULL AND o.hold = 'repeat' AND i.created_at < now() - $2
    AND NOT EXISTS (SELECT FROM leasehold.operation_intents e JOIN leasehold.tool_operations x USING (operation_id)
                    WHERE e.tenant_id = i.tenant_id AND e.tool_name = i.tool_name AND e.intent = i.intent AND e.turn IS NOT NULL
                      AND (x.updated_at >= now() - $2 OR (x.operation_id = h.id AND x.status <> 'succeeded')))`

// repeatChecks cover tools with once_within.
func repeatChecks() []Check {
	return []Check{
		{
			Code: "intent-unguarded", Group: Ledger, Severity: Error, Scans: "tool_operations, operation_intents",
			Title:   "an operation with once_within has bypassed the guard",
			Meaning: "It may repeat an effect, or wait forever.",
			Action:  "Cancel its run if it is unsent, and otherwise check the remote service. Find out what wrote to the tables directly." + cancelUndoes,
			sql:     intentUnguardedSQL,
		},
		{
			Code: "repeat-sent", Group: Ledger, Severity: Error, Scans: "operation_intents", ByClock: true,
			Title:   "an intent was sent again inside its once_within window",
			Meaning: "The effect may exist twice, although the second operation was no deliberate repeat.",
			Action:  "Check the remote service for both operations. Run `leasehold doctor --privileges`; report a bug if it finds no error.",
			sql:     repeatSentSQL,
		},
		{
			Code: "repeat-overdue", Group: Ledger, Severity: Warning,
			Title:   "a repeat is still waiting, although the earlier operation has ended",
			Meaning: "No worker has decided it within the grace period, or the earlier operation's compensation has not finished.",
			Action:  "Check that workers are running. Then check the compensation of the earlier operation's run.",
			sql:     repeatOverdueSQL,
		},
	}
}
