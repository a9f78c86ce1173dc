package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// actionRow is the result of an operator's action on an operation. Each action's SQL function returns only some of
// these fields, so columns are matched to fields by name.
type actionRow struct {
	Outcome  string
	Status   zeronull.Text
	Revision zeronull.Int8
	Why      zeronull.Text

	OperationID    zeronull.Text // of an amendment's new operation
	AssignedTo     zeronull.Text
	SnoozedUntil   zeronull.Timestamptz
	Contradictions int
}

// act runs an operator's action. It is not repeated after a lost reply.
func (s *Store) act(ctx context.Context, verb, sql string, args ...any) (actionRow, error) {
	return queryRow(ctx, s, once(verb, sql, args...), pgx.RowToStructByNameLax[actionRow])
}

// err maps the outcomes that the actions share. Any other outcome is ErrNotAllowed, and notAllowed
// says why.
func (r actionRow) err(verb, notAllowed string) error {
	switch r.Outcome {
	case "ok":
		return nil
	case "missing":
		return fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "terminal":
		return fmt.Errorf("%s: %w: %s", verb, protocol.ErrTerminal, r.Status)
	case "conflict":
		return fmt.Errorf("%s: %w: the operation is now at revision %d", verb, protocol.ErrConflict, r.Revision)
	case "proposed":
		return fmt.Errorf("%s: %w: the proposal is recorded and expires in 24 hours", verb, protocol.ErrSecondPerson)
	case "same_person":
		return fmt.Errorf("%s: %w: this operator made the proposal", verb, protocol.ErrSecondPerson)
	case "happened":
		return fmt.Errorf("%s: %w: an audit has found its effect; resolve it as happened", verb, protocol.ErrNotAllowed)
	case "behind":
		return fmt.Errorf("%s: %w: another operation has its intent or its resource; decide that one first", verb, protocol.ErrNotAllowed)
	default:
		return fmt.Errorf("%s: %w: %s", verb, protocol.ErrNotAllowed, notAllowed)
	}
}

// operatorAction runs an action that has no result, and whose function explains its own refusals.
func (s *Store) operatorAction(ctx context.Context, verb, sql string, args ...any) error {
	r, err := s.act(ctx, verb, sql, args...)
	if err != nil {
		return err
	}
	return r.err(verb, string(r.Why))
}
