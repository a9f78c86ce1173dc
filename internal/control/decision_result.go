package control

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/resultuse"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// CheckResult checks the result with which an operation is to be marked succeeded. The error wraps ErrNotAllowed if the
// result lacks a field that a workflow or an undo requires. warning is set instead if a field that they read is null,
// or is missing but may not be needed.
func (s *Service) CheckResult(ctx context.Context, id protocol.OperationID, result json.RawMessage) (warning string, err error) {
	ctx, err = s.admitOperation(ctx, id)
	if err != nil {
		return "", err
	}
	uses, err := s.resultUses(ctx, id)
	if err != nil {
		return "", err
	}
	return uses.Check(result)
}

func (s *Service) resultUses(ctx context.Context, id protocol.OperationID) (resultuse.Uses, error) {
	if _, invalid := protocol.ParseOperationID(id); invalid != nil {
		return nil, fmt.Errorf("operation %q: %w", id, protocol.ErrNotFound)
	}
	readers, err := dbquery.ResultReaders(ctx, s.store.Pool(), id)
	return resultuse.Of(readers), err
}
