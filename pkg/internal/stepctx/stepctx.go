// Package stepctx passes facts about a local step between package workflow and the built-in workflows.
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
