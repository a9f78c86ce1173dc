package redact

import "context"

type policyKey struct{}

// WithPolicy marks the context of a call whose tool has a data policy.
func WithPolicy(ctx context.Context) context.Context {
	return context.WithValue(ctx, policyKey{}, true)
}

// HasPolicy reports whether ctx has that mark. An adapter must then log nothing that the service writes.
func HasPolicy(ctx context.Context) bool { return ctx.Value(policyKey{}) != nil }
