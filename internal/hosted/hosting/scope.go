package hosting

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// OpenerKey is the key of the [Opener] in the context of a Go workflow.
type OpenerKey struct{}

// Opener belongs to one execution of a Go workflow.
type Opener interface {
	// Open begins a Scope. It is a step of the workflow, and id must be unique in the run.
	Open(ctx context.Context, id protocol.StepID) (Scope, error)
	// Refuse blocks the run, and ends its open Scope. Any goroutine may call it.
	Refuse(misuse protocol.Mismatch) error
}

// Scope is the part of a Go workflow in which an agent framework's goroutines request the steps. Until Close, the run refuses
// the workflow's own steps. Interrupt does not wake a parked run: it takes effect when the wait is over.
type Scope interface {
	Engine
	Guard
	// Contexts returns the only two contexts that the run accepts until Close. root ends with the execution.
	// steps has the deadlines of the context that was given to Open.
	Contexts() (root, steps context.Context)
	// GoesOnAfter reports whether the workflow, in an earlier execution, has taken another step after all of these.
	GoesOnAfter(steps []protocol.StepID) bool
	// Close gives the run back to the workflow. It returns the error that has ended the execution, or nil.
	Close() error
}
