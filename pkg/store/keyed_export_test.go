package store

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// PlannerSettings returns jit and enable_seqscan, as a keyed or a plain query sees them.
func (s *Store) PlannerSettings(ctx context.Context, isKeyed bool) ([]string, error) {
	c := retried("read settings", `SELECT current_setting(unnest($1::text[]))`, []string{"jit", "enable_seqscan"})
	if isKeyed {
		c = c.byKey()
	}
	return query(ctx, s, c, pgx.RowTo[string])
}
