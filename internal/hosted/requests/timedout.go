package requests

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// timedOutSteps has the steps for which the code's wait has timed out. A step is removed once the code gets its outcome
// or undoes it. A replay gives the code the same timeouts, so the replay builds the same set.
type timedOutSteps map[protocol.StepID]struct{}

// noteOutcome records what the code gets from its wait for a step.
func (s timedOutSteps) noteOutcome(id protocol.StepID, err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		s[id] = struct{}{}
	} else {
		delete(s, id)
	}
}

// noteRace records the end of a `run.first`. A sleep that wins is a timeout for the other steps.
func (s timedOutSteps) noteRace(ids []protocol.StepID, winner future, err error) {
	if winner.isTimer || errors.Is(err, context.DeadlineExceeded) {
		for _, id := range ids {
			s[id] = struct{}{}
		}
	}
}
