package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// These are the values of an error response's type field, each after the prefix ProblemType. Several types share an
// HTTP status, so clients use the type to tell whether the request may have changed anything.
const (
	ProblemType = "urn:leasehold:problem:"

	typeNotFound       = "not-found"
	typeInvalid        = "invalid"
	typeConflict       = "conflict"
	typeTerminal       = "terminal"
	typeTaskConflict   = "task-conflict"
	typeSecondPerson   = "second-person"
	typeNotAllowed     = "not-allowed"
	typeOpenOperations = "open-operations"
	typeRunLive        = "run-live"
	typeEffects        = "effects-exist"
	typeIntent         = "intent-mismatch"
	typeBusy           = "busy"
	typeGateClosed     = "gate-closed"
	typeUnknown        = "outcome-unknown"
	typeUnavailable    = "unavailable"
)

// problems maps store errors to responses. The first match wins.
var problems = []struct {
	is     error
	status int
	kind   string
}{
	{protocol.ErrOutcomeUnknown, http.StatusBadGateway, typeUnknown},
	{protocol.ErrNotFound, http.StatusNotFound, typeNotFound},
	{protocol.ErrTaskConflict, http.StatusConflict, typeTaskConflict},
	{protocol.ErrSecondPerson, http.StatusConflict, typeSecondPerson},
	{protocol.ErrRunLive, http.StatusConflict, typeRunLive},
	{protocol.ErrTerminal, http.StatusConflict, typeTerminal},
	{protocol.ErrOpenOperations, http.StatusConflict, typeOpenOperations},
	{protocol.ErrIntentMismatch, http.StatusConflict, typeIntent},
	{protocol.ErrNotAllowed, http.StatusConflict, typeNotAllowed},
	{protocol.ErrConflict, http.StatusConflict, typeConflict},
	{protocol.ErrGateClosed, http.StatusServiceUnavailable, typeGateClosed},
	{protocol.ErrBusy, http.StatusServiceUnavailable, typeBusy},
	{protocol.ErrInvalid, http.StatusUnprocessableEntity, typeInvalid},
}

// problem converts err to an error response.
func (a *API) problem(ctx context.Context, operation string, err error) error {
	var status huma.StatusError
	if errors.As(err, &status) {
		return err
	}
	if errors.Is(err, control.ErrForbidden) {
		return huma.Error403Forbidden(err.Error() + "; nothing was done")
	}
	var effects *store.EffectsExistError
	if errors.As(err, &effects) {
		p := &huma.ErrorModel{
			Type: ProblemType + typeEffects, Status: http.StatusConflict, Title: http.StatusText(http.StatusConflict), Detail: err.Error(),
		}
		for _, id := range effects.Effects {
			p.Errors = append(p.Errors, &huma.ErrorDetail{Message: string(id), Location: "effects"})
		}
		return p
	}
	for _, p := range problems {
		if errors.Is(err, p.is) {
			return &huma.ErrorModel{Type: ProblemType + p.kind, Status: p.status, Title: http.StatusText(p.status), Detail: err.Error()}
		}
	}
	a.Logger.ErrorContext(ctx, "API call failed", "operation", operation, "error", err)
	return &huma.ErrorModel{
		Type: ProblemType + typeUnavailable, Status: http.StatusBadGateway, Title: http.StatusText(http.StatusBadGateway),
		Detail: "the database is unavailable",
	}
}

// invalidField returns a 422 error about one field of the request.
func invalidField(field, why string) error {
	return &huma.ErrorModel{
		Type: ProblemType + typeInvalid, Status: http.StatusUnprocessableEntity, Title: http.StatusText(http.StatusUnprocessableEntity),
		Detail: field + ": " + why, Errors: []*huma.ErrorDetail{{Message: why, Location: field}},
	}
}
