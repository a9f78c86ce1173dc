package store

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const amendOperationSQL = `SELECT outcome, status, operation_id FROM leasehold.amend_operation($1, $2, $3, $4, $5, $6)`

// AmendOperation replaces a prepared operation with one that has a new request and the next effect version. It returns the
// new operation's id. A run that waited for the old operation now waits for the new one. An unknown call of a Go or Python
// function tool can be amended too, if no attempt was executed.
//
// The error wraps ErrNotFound, ErrTerminal (the operation is final), ErrConflict (a.Digest does not match the current
// request), ErrInvalid or ErrNotAllowed. ErrNotAllowed means that the operation is dispatching, that it is unknown and
// not such a function call, or that an audit has found its effect.
func (s *Store) AmendOperation(ctx context.Context, a Amendment) (protocol.OperationID, error) {
	verb := fmt.Sprintf("amend operation %s", a.OperationID)
	body, digest, err := protocol.DigestRequest(a.Request)
	if err != nil {
		return "", fmt.Errorf("%s: request: %w", verb, err)
	}
	r, err := s.act(ctx, verb, amendOperationSQL, string(a.OperationID), a.Digest, jsonText(body), digest, a.Actor.Name, a.Actor.Reason)
	switch {
	case err != nil:
		return "", err
	case r.Outcome == "conflict":
		return "", fmt.Errorf("%s: %w: the request digest does not match", verb, protocol.ErrConflict)
	case r.Outcome != "ok":
		return "", r.err(verb, "it is "+string(r.Status))
	}
	s.notifier.send(ChannelResults)
	s.notifier.send(ChannelOperations)
	return protocol.OperationID(r.OperationID), nil
}
