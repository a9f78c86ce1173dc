package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// -- name: AcknowledgeContradiction
const acknowledgeContradictionSQL = `SELECT outcome, contradictions FROM leasehold.acknowledge_contradiction($1, $2, $3)`

// AcknowledgeContradiction records in the audit log that an operator has reviewed the responses
// that contradict an operation's final state. It returns their number, and does not change the
// state. The error wraps ErrNotFound, ErrNotAllowed (there is no unacknowledged contradiction) or
// ErrInvalid.
func (s *Store) AcknowledgeContradiction(ctx context.Context, id protocol.OperationID, by Actor) (int, error) {
	type row struct {
		Outcome        string
		Contradictions int64
	}
	verb := fmt.Sprintf("acknowledge contradiction of operation %s", id)
	rows, err := query(ctx, s, once(verb, acknowledgeContradictionSQL, string(id), by.Name, by.Reason), pgx.RowToStructByPos[row])
	if err != nil {
		return 0, err
	}
	switch r := rows[0]; r.Outcome {
	case "ok":
		return int(r.Contradictions), nil
	case "missing":
		return 0, fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	default:
		return 0, fmt.Errorf("%s: %w: the operation has no unacknowledged contradiction", verb, protocol.ErrNotAllowed)
	}
}
