// Package edition tells the local steps of built-in workflows which edition their run has.
package edition

import "context"

type key struct{}

// With returns the context for a step of a run of edition n.
func With(ctx context.Context, n int) context.Context {
	if n < 2 {
		return ctx
	}
	return context.WithValue(ctx, key{}, n)
}

// Of returns the edition of a step's run.
func Of(ctx context.Context) int {
	n, _ := ctx.Value(key{}).(int)
	return max(n, 1)
}
