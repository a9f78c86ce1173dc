package store

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// PlannerSettings returns jit and enable_seqscan, as a keyed or a plain query sees them.
func (s *Store) PlannerSettings(ctx context.Context, isKeyed bool) ([]string, error) {
	if isKeyed {
		ctx = keyed(ctx)
	}
	return selectRows(ctx, s, "read settings", `SELECT current_setting(unnest($1::text[]))`, []any{[]string{"jit", "enable_seqscan"}}, pgx.RowTo[string])
}
