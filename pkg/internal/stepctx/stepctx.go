// Package stepctx passes facts about a local step between the worker, package workflow and the built-in workflows.
package stepctx

import "context"

type (
	editionKey    struct{}
	noProgressKey struct{}
)

// WithEdition returns the context for a step of a run of edition n.
func WithEdition(ctx context.Context, n int) context.Context {
	if n < 2 {
		return ctx
	}
	return context.WithValue(ctx, editionKey{}, n)
}

// Edition returns the edition of a step's run.
func Edition(ctx context.Context) int {
	n, _ := ctx.Value(editionKey{}).(int)
	return max(n, 1)
}

// WithProgress returns the context for a step. If progress is false, the step does not reset the run's attempts.
func WithProgress(ctx context.Context, progress bool) context.Context {
	if progress {
		return ctx
	}
	return context.WithValue(ctx, noProgressKey{}, true)
}

// IsProgress reports whether the step of ctx resets the run's attempts.
func IsProgress(ctx context.Context) bool { return ctx.Value(noProgressKey{}) == nil }

// LenderKey is the context key of a [Lender].
type LenderKey struct{}

// Lender lets other runs use a step's worker slot until reclaim is called.
type Lender func() (reclaim func())

// LendSlot calls the context's Lender, if it has one.
func LendSlot(ctx context.Context) (reclaim func()) {
	if lend, ok := ctx.Value(LenderKey{}).(Lender); ok {
		return lend()
	}
	return func() {}
}
