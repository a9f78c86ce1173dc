package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// -- name: AmendOperation
const amendOperationSQL = `SELECT outcome, status, operation_id FROM leasehold.amend_operation($1, $2, $3, $4, $5, $6)`

// AmendOperation replaces a prepared operation with one that has a new request and the next effect
// version. It returns the new operation's id. A run that waited for the old operation now waits for
// the new one.
//
// The error wraps ErrNotFound, ErrTerminal (the operation is final), ErrConflict (the digest does
// not match), ErrNotAllowed (the operation is dispatching or unknown) or ErrInvalid.
func (s *Store) AmendOperation(ctx context.Context, a Amendment) (protocol.OperationID, error) {
	type row struct {
		Outcome string
		Status  *string
		ID      *string
	}
	verb := fmt.Sprintf("amend operation %s", a.OperationID)
	body, digest, err := protocol.DigestRequest(a.Request)
	if err != nil {
		return "", fmt.Errorf("%s: request: %w", verb, err)
	}
	rows, err := query(ctx, s, once(verb, amendOperationSQL,
		string(a.OperationID), a.Digest, jsonText(body), digest, a.Actor.Name, a.Actor.Reason,
	), pgx.RowToStructByPos[row])
	if err != nil {
		return "", err
	}
	switch r := rows[0]; r.Outcome {
	case "ok":
		s.notifier.send(ChannelResults)
		s.notifier.send(ChannelOperations)
		return protocol.OperationID(deref(r.ID)), nil
	case "missing":
		return "", fmt.Errorf("%s: %w", verb, protocol.ErrNotFound)
	case "terminal":
		return "", fmt.Errorf("%s: %w: %s", verb, protocol.ErrTerminal, deref(r.Status))
	case "conflict":
		return "", fmt.Errorf("%s: %w: the request digest does not match", verb, protocol.ErrConflict)
	default:
		return "", fmt.Errorf("%s: %w: it is %s", verb, protocol.ErrNotAllowed, deref(r.Status))
	}
}
