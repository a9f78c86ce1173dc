package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

// Bottleneck names the limit that holds back a tool's calls.
type Bottleneck struct{ Tool, Limit string }

const bottlenecksSQL = `SELECT b.tool_name, b.limited_by FROM leasehold.tool_bottlenecks b
  WHERE b.expires_at > now() AND (b.tool_name LIKE '%.*' OR EXISTS (
    SELECT FROM leasehold.tool_operations o
    WHERE o.status = 'prepared' AND o.hold IS NULL AND o.tool_name = b.tool_name OFFSET 0))
  ORDER BY b.tool_name`

// Bottlenecks returns the current reports about patterns, and about tools that have prepared operations.
func Bottlenecks(ctx context.Context, pool *pgxpool.Pool) ([]Bottleneck, error) {
	return dbcall.Query(ctx, pool, byKey(dbcall.Retried("list bottlenecks", bottlenecksSQL)), pgx.RowToStructByPos[Bottleneck])
}
