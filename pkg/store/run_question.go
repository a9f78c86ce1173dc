package store

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const getQuestionSQL = `SELECT q.question FROM leasehold.run_waits w CROSS JOIN jsonb_array_elements(w.questions) AS q(question)
  WHERE w.run_id = $1 AND q.question ->> 'step_id' = $2`

const recordRevealSQL = `SELECT leasehold.record_reveal($1, $2, $3, $4)`

// RevealQuestion returns the open question of a step, after the audit log has recorded who reads it.
// The error wraps ErrConflict if the question is not open.
func (s *Store) RevealQuestion(ctx context.Context, run protocol.RunID, step protocol.StepID, by Actor) (protocol.Question, error) {
	verb := fmt.Sprintf("reveal question %q", step)
	notOpen := fmt.Errorf("%s: %w: it is not open", verb, protocol.ErrConflict)
	// The text is read separately, because a function that writes must return at most 64 kB.
	questions, err := query(ctx, s, retried(verb, getQuestionSQL, uuid.UUID(run), string(step)), pgx.RowTo[protocol.Question])
	if err != nil {
		return protocol.Question{}, err
	}
	if len(questions) == 0 {
		return protocol.Question{}, notOpen
	}
	outcome, err := queryRow(ctx, s, once(verb, recordRevealSQL, uuid.UUID(run), string(step), by.Name, by.Reason), pgx.RowTo[string])
	if err != nil {
		return protocol.Question{}, err
	}
	if outcome != "ok" {
		return protocol.Question{}, notOpen
	}
	return questions[0], nil
}
