package doctor

// This check finds tools whose calls used another tenant's MCP session in the last day. The MCP adapter sets
// shared_session in the evidence of such a call, so the check does not need the tools' configuration.
const sessionSharedSQL = `
  SELECT o.tool_name, 'used another tenant''s session, last at ' || max(j.created_at)
  FROM checked_operation_journal j JOIN leasehold.tool_operations o USING (operation_id)
  WHERE j.created_at > now() - interval '1 day' AND j.evidence @> '{"answer":{"shared_session":true}}'
  GROUP BY o.tool_name`

func sessionChecks() []Check {
	return []Check{{
		Code: "mcp-session-shared", Group: Ledger, Severity: Warning, Scans: "operation_journal",
		Title:   "tenants shared an MCP server's process or session in the last day",
		Meaning: "If the server keeps state, one tenant's call can read or change another's.",
		Action:  "Set `server.process_per_tenant` to true, or to false if the server keeps no state.",
		sql:     sessionSharedSQL,
	}}
}
