package store

import (
	"context"

	"github.com/jackc/pgx/v5"
)

const recordReadOnlyToolsSQL = `SELECT leasehold.record_read_only_tools($1, $2)`

// RecordReadOnlyTools replaces the list of the tools that an MCP server annotates as read-only. pattern is the name
// under which the server's tools are configured, such as "fs.*". It must match each of tools.
func (s *Store) RecordReadOnlyTools(ctx context.Context, pattern string, tools []string) error {
	return s.exec(ctx, retried("record read-only tools", recordReadOnlyToolsSQL, pattern, tools))
}

const readOnlyToolsSQL = `SELECT leasehold.read_only_tools()`

// ReadOnlyTools returns the tools that [Store.RecordReadOnlyTools] has recorded for all servers.
func (s *Store) ReadOnlyTools(ctx context.Context) ([]string, error) {
	return query(ctx, s, retried("list read-only tools", readOnlyToolsSQL), pgx.RowTo[string])
}
