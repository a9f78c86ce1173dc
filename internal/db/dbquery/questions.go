package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

const countQuestionsSQL = `SELECT coalesce(sum(jsonb_array_length(w.questions)), 0)
  FROM (SELECT x.questions FROM leasehold.run_waits x WHERE x.questions IS NOT NULL
          AND ($2::text[] IS NULL OR (SELECT r.tenant_id FROM leasehold.agent_runs r WHERE r.run_id = x.run_id) = ANY ($2)) LIMIT $1) w`

// CountQuestions counts the open questions of up to MaxCounted runs. Nil means all tenants.
func CountQuestions(ctx context.Context, pool *pgxpool.Pool, tenants []string) (int, error) {
	list, err := dbcall.Query(ctx, pool, dbcall.Retried("count questions", countQuestionsSQL, MaxCounted, tenants), pgx.RowTo[int])
	return one("count questions", list, err)
}
