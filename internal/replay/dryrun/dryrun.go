// Package dryrun has the types in which package workflow tells `run check` how far a replay got, and
// which recorded steps it did not reach. None of it is public API.
package dryrun

import (
	"errors"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ErrWait is the cause with which a backend stops a replay at a wait.
var ErrWait = errors.New("a replay reached a wait")

// Progress says how far a replay has come.
type Progress struct {
	// Stop describes the new step or the wait at which the replay stopped. It is empty if the code ended.
	Stop string
	// Behind has the recorded steps that the code should have reached by then, oldest first.
	Behind []Step
	// Retyped has a mismatch for each step whose result type may have had a field renamed since the result was stored.
	// It covers only the results that the code has not read yet.
	Retyped []protocol.Mismatch
}

// Step is a recorded step.
type Step struct {
	ID          protocol.StepID
	Description string
	// Effect marks a child, or a call that has taken effect or still may.
	Effect bool
	// Passed reports that the code has reached a step that was recorded later.
	Passed bool
}
