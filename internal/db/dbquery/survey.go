package dbquery

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

const surveySQL = `SELECT facts, workers, refused FROM leasehold.survey_runs()`

// SurveyRuns reads the facts from which a reconciler counts stuck runs, and decodes the live workers into workers.
// It does not retry.
func SurveyRuns[W any](ctx context.Context, pool *pgxpool.Pool, workers *W) (facts []RunFacts, refused int, err error) {
	err = dbconn.With(ctx, pool, func(c *pgxpool.Conn) error { return c.QueryRow(ctx, surveySQL).Scan(&facts, workers, &refused) })
	return facts, refused, err
}
