package client

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Problem is an error response (RFC 9457). It wraps the corresponding protocol
// error.
type Problem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	// Errors lists the invalid parts of the request.
	Errors []Fault `json:"errors,omitempty"`

	after time.Duration
}

// ErrDenied means that the token is invalid or its role lacks permission.
var ErrDenied = errors.New("denied by the server")

// Fault describes an invalid part of a request.
type Fault struct {
	// Location names the part, such as body.reason or query.cursor.
	Location string `json:"location"`
	Message  string `json:"message"`
}

// Error implements error.
func (p *Problem) Error() string {
	text := p.Detail
	if text == "" {
		text = p.Title
	}
	for _, f := range p.Errors {
		if !strings.Contains(text, f.Message) {
			text += "; " + f.Location + ": " + f.Message
		}
	}
	return text
}

const problemType = "urn:leasehold:problem:"

// errorsByType maps problem types to protocol errors.
var errorsByType = map[string]error{
	"not-found":       protocol.ErrNotFound,
	"invalid":         protocol.ErrInvalid,
	"conflict":        protocol.ErrConflict,
	"terminal":        protocol.ErrTerminal,
	"task-conflict":   protocol.ErrTaskConflict,
	"second-person":   protocol.ErrSecondPerson,
	"not-allowed":     protocol.ErrNotAllowed,
	"open-operations": protocol.ErrOpenOperations,
	"run-live":        protocol.ErrRunLive,
	"intent-mismatch": protocol.ErrIntentMismatch,
	"effects-exist":   protocol.ErrNotAllowed,
	"busy":            protocol.ErrBusy,
	"gate-closed":     protocol.ErrGateClosed,
	"outcome-unknown": protocol.ErrOutcomeUnknown,
}

// Unwrap returns the error that corresponds to the problem.
func (p *Problem) Unwrap() error {
	if err, ok := errorsByType[strings.TrimPrefix(p.Type, problemType)]; ok {
		return err
	}
	switch p.Status {
	case http.StatusNotFound:
		return protocol.ErrNotFound
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType:
		return protocol.ErrInvalid
	case http.StatusConflict:
		return protocol.ErrConflict
	case http.StatusUnauthorized, http.StatusForbidden:
		return ErrDenied
	}
	return nil
}

// mayHaveApplied reports whether the request may have taken effect despite the error. That is so if the API reports an unknown
// outcome, or if the status may come from a proxy that had already forwarded the request.
func (p *Problem) mayHaveApplied() bool {
	switch strings.TrimPrefix(p.Type, problemType) {
	case "outcome-unknown", "unavailable":
		return true
	case "gate-closed", "busy":
		return false
	}
	return p.Status >= http.StatusInternalServerError || p.Status == http.StatusTooManyRequests || p.Status == http.StatusRequestTimeout
}
