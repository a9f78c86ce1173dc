package stepctx

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// InterruptEvent exists while a conversation has an unread interrupt. It is never received.
const InterruptEvent = "interrupt/"

// InterruptPoint is a place where a conversation looks for an interrupt. Only a point that finds one is
// journaled, so a journal without interrupts is one that released workers can write and replay.
type InterruptPoint struct {
	// Step is the id under which an interrupt is journaled.
	Step protocol.StepID
	// Before is the step that follows if there is no interrupt. If the journal has that step, an earlier execution
	// found no interrupt here, so a replay must not look for one. A point that waits for futures can leave it empty,
	// because it stops looking once they are ready.
	Before protocol.StepID
}

// InterruptError reports an interrupt. It is the result of the point's step.
type InterruptError struct {
	// Open has the futures that were not ready.
	Open []protocol.StepID `json:"open,omitempty"`
}

func (*InterruptError) Error() string { return "the user has interrupted" }

type interruptKey struct{}

// WithInterruptPoint returns the context for a workflow.Join that resolves no future, and ends with an
// [*InterruptError] at an interrupt. A backend's Await then also ends with [InterruptEvent].
func WithInterruptPoint(ctx context.Context, point InterruptPoint) context.Context {
	return context.WithValue(ctx, interruptKey{}, point)
}

// InterruptPointOf returns the point of ctx, if it has one.
func InterruptPointOf(ctx context.Context) (point InterruptPoint, ok bool) {
	point, ok = ctx.Value(interruptKey{}).(InterruptPoint)
	return point, ok
}
