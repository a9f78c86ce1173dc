package workflow

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
)

type requestChecker interface {
	CheckRequest(tool string, request json.RawMessage, draft bool) error
}

// checkInput applies input_schema to a call that is about to be registered, before its fields are
// encrypted. Its undo is checked too, so that no effect is made that could not be undone.
func (r *Run) checkInput(in Intent) error {
	worker, ok := r.backend.(requestChecker)
	if !ok || r.state.Edition < 2 {
		return nil
	}
	part, err := "request", worker.CheckRequest(in.Tool, in.Body, false)
	if err == nil && in.Compensate != nil {
		// Compensation.register has checked the references.
		draft, _ := protocol.Substitute(in.Compensate.Request, func(string) (json.RawMessage, error) {
			return json.RawMessage(`{"$masked":"result"}`), nil
		})
		part, err = "compensation", worker.CheckRequest(in.Compensate.Tool, draft, true)
	}
	if errors.Is(err, protocol.ErrInvalid) {
		return Fail(fmt.Errorf("%s of step %q: %w", part, in.Step, err))
	}
	return r.recordStop(err)
}
