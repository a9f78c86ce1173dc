package causes

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Survey is what a reconciler knows of the stuck runs. It examines the same runs as the Stuck page.
type Survey struct {
	Counts map[store.CauseKind]Count
	// Overdue has the kind and the start of each cause that has lasted too long.
	Overdue map[protocol.RunID]store.Cause
	// Refused counts the events whose last notification was refused.
	Refused int
}

// Count is the number of runs with one kind of cause.
type Count struct{ Stuck, Overdue int }

// -- name: SurveyRuns
const surveySQL = `SELECT facts, workers, refused FROM leasehold.survey_runs()`

// TakeSurvey needs only the reconciler's privileges.
func TakeSurvey(ctx context.Context, pool *pgxpool.Pool) (Survey, error) {
	var (
		facts   []store.RunFacts
		workers store.LiveWorkers
	)
	s := Survey{Counts: map[store.CauseKind]Count{}, Overdue: map[protocol.RunID]store.Cause{}}
	err := dbconn.With(ctx, pool, func(c *pgxpool.Conn) error { return c.QueryRow(ctx, surveySQL).Scan(&facts, &workers, &s.Refused) })
	if err != nil {
		return s, fmt.Errorf("survey stuck runs: %w", err)
	}
	d := NewDiagnosis(facts, workers, true)
	for _, f := range facts {
		c := d.CauseOf(f)
		if c == nil {
			continue
		}
		count := s.Counts[c.Kind]
		count.Stuck++
		if isOverdue(*c, f.Now) {
			count.Overdue++
			s.Overdue[f.RunID] = store.Cause{Kind: c.Kind, Since: c.Since}
		}
		s.Counts[c.Kind] = count
	}
	return s, nil
}
