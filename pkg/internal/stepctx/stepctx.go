// Package stepctx passes facts about a local step between the worker, package workflow and the built-in workflows.
package stepctx

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

type (
	noProgressKey struct{}
	noReactionKey struct{}
	roleKey       struct{}
	backoffKey    struct{}
)

// WithProgress returns the context for a step. Journaling a step normally counts as progress, which resets the run's count of
// attempts. If progress is false, this step does not reset it.
func WithProgress(ctx context.Context, progress bool) context.Context {
	if progress {
		return ctx
	}
	return context.WithValue(ctx, noProgressKey{}, true)
}

// IsProgress reports whether the step of ctx resets the run's attempts.
func IsProgress(ctx context.Context) bool { return ctx.Value(noProgressKey{}) == nil }

// WithoutReaction returns a context for local steps whose results cannot depend on an earlier step's failure. If only
// such steps followed a failed step, a task retry can repeat the failed step without asking an operator.
func WithoutReaction(ctx context.Context) context.Context {
	return context.WithValue(ctx, noReactionKey{}, true)
}

// MayReact reports whether the result of the step of ctx may depend on an earlier step's failure. See [WithoutReaction].
func MayReact(ctx context.Context) bool { return ctx.Value(noReactionKey{}) == nil }

// Role is what a step does in an exchange with a model. The SQL function entry_role reads it from the journal.
type Role string

// The roles. Other steps have none.
const (
	Message Role = "message"
	Request Role = "request"
	Reply   Role = "reply"
)

// WithRole returns the context for one step.
func WithRole(ctx context.Context, role Role) context.Context {
	return context.WithValue(ctx, roleKey{}, role)
}

// RoleOf returns the role of the step of ctx.
func RoleOf(ctx context.Context) Role {
	role, _ := ctx.Value(roleKey{}).(Role)
	return role
}

// Retry names the steps that run again after a backoff, and gives their attempt number. The backoff of a model call has a
// zero Retry, because a model's attempts are displayed separately.
type Retry struct {
	Steps   []protocol.StepID `json:"steps,omitempty"`
	Attempt int               `json:"attempt,omitempty"`
}

// WithBackoff returns the context for a sleep between two attempts.
func WithBackoff(ctx context.Context, next Retry) context.Context {
	return context.WithValue(ctx, backoffKey{}, next)
}

// Backoff reports whether the sleep of ctx is a backoff.
func Backoff(ctx context.Context) (next Retry, ok bool) {
	next, ok = ctx.Value(backoffKey{}).(Retry)
	return next, ok
}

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
