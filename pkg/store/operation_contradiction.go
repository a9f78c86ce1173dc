package store

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const acknowledgeContradictionSQL = `SELECT outcome, contradictions FROM leasehold.acknowledge_contradiction($1, $2, $3)`

// AcknowledgeContradiction records in the audit log that an operator has reviewed the responses
// that contradict an operation's final state. It returns their number, and does not change the
// state. The error wraps ErrNotFound, ErrNotAllowed (there is no unacknowledged contradiction) or
// ErrInvalid.
func (s *Store) AcknowledgeContradiction(ctx context.Context, id protocol.OperationID, by Actor) (int, error) {
	verb := fmt.Sprintf("acknowledge contradiction of operation %s", id)
	r, err := s.act(ctx, verb, acknowledgeContradictionSQL, string(id), by.Name, by.Reason)
	if err != nil {
		return 0, err
	}
	return r.Contradictions, r.err(verb, "the operation has no unacknowledged contradiction")
}
