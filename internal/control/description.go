package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// descriptionTenant owns the calls of protocol.DescribeTool, whose results all callers share.
const descriptionTenant = "default"

// RequestDescription starts a call in which a dispatcher asks an exposed tool's server to describe it.
// A request with the same id returns the same call.
func (s *Service) RequestDescription(ctx context.Context, tool string, id uuid.UUID) (call string, err error) {
	if _, ok := s.exposedTool(ctx, tool); !ok {
		return "", fmt.Errorf("tool %q: %w", tool, protocol.ErrNotFound)
	}
	call = callPrefix + id.String()
	request, _ := json.Marshal(protocol.DescribeRequest{Tool: tool}) // a string
	task := newCallTask(Tool{Name: protocol.DescribeTool}, dbquery.CallQuery{Tenant: descriptionTenant, Request: request}, dbquery.FoundCall{NextTask: protocol.TaskID(call)})
	created, err := s.store.CreateTasks(unlimited(ctx), store.Actor{Name: "console"}, []store.NewTask{task})
	if err == nil && !errors.Is(created[0].Err, protocol.ErrTaskConflict) { // a repeated request conflicts only by its later deadline
		err = created[0].Err
	}
	if err != nil {
		return "", err
	}
	return call, nil
}

// AwaitDescription is AwaitCall for a call of RequestDescription. It applies no scope, so call must not come from a user.
func (s *Service) AwaitDescription(ctx context.Context, call string, until time.Time) (Call, error) {
	return s.AwaitCall(unlimited(ctx), descriptionTenant, call, until)
}
