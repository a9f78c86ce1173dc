package stepctx

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// InterruptEvent is the name of a pseudo-signal. It counts as present whenever the user of a conversation has sent an interrupt
// that the run has not read yet, so a wait for it then returns. The workflow never consumes the pseudo-signal.
const InterruptEvent = "interrupt/"

// InterruptPoint is a place where an agent checks whether its user has sent an interrupt. The check is journaled only if it
// finds one. So a conversation without interrupts has no entries for them.
type InterruptPoint struct {
	// Step is the id under which an interrupt is journaled.
	Step protocol.StepID
	// Before is the step that follows if there is no interrupt. If the journal has that step, an earlier execution
	// found no interrupt here, so a replay must not check for one. Before can be empty for a point that waits for futures:
	// such a point does not check for an interrupt once the futures are ready.
	Before protocol.StepID
}

// InterruptError reports an interrupt. It is the result of the point's step.
type InterruptError struct {
	// Open has the futures that were not ready.
	Open []protocol.StepID `json:"open,omitempty"`
}

func (*InterruptError) Error() string { return "the user has interrupted" }

type interruptKey struct{}

// WithInterruptPoint returns a context that makes workflow.Join check for an interrupt. Join then only waits until the futures
// are ready, without reading their outcomes, and returns an [*InterruptError] if an interrupt comes first. For that purpose,
// the backend's Await also waits for [InterruptEvent].
func WithInterruptPoint(ctx context.Context, point InterruptPoint) context.Context {
	return context.WithValue(ctx, interruptKey{}, point)
}

// InterruptPointOf returns the point of ctx, if it has one.
func InterruptPointOf(ctx context.Context) (point InterruptPoint, ok bool) {
	point, ok = ctx.Value(interruptKey{}).(InterruptPoint)
	return point, ok
}

type onlyUnsentKey struct{}

// WithOnlyUnsent returns a context with which Future.Cancel lets a resumable call that has been sent finish its work.
func WithOnlyUnsent(ctx context.Context) context.Context {
	return context.WithValue(ctx, onlyUnsentKey{}, true)
}

// CancelsOnlyUnsent reports whether ctx comes from [WithOnlyUnsent].
func CancelsOnlyUnsent(ctx context.Context) bool { return ctx.Value(onlyUnsentKey{}) != nil }
