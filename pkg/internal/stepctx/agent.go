package stepctx

import (
	"context"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ReadOnlyKey is the context key of a [ReadOnlyCheck].
type ReadOnlyKey struct{}

// ReadOnlyCheck reports whether a new call of a tool would be read-only.
type ReadOnlyCheck func(tool string) bool

// IsReadOnly calls the context's ReadOnlyCheck. Without one, every tool writes.
func IsReadOnly(ctx context.Context, tool string) bool {
	check, ok := ctx.Value(ReadOnlyKey{}).(ReadOnlyCheck)
	return ok && check(tool)
}

// OrderedReply is implemented by a model's reply that can say in which order its calls start.
type OrderedReply interface {
	// HasOrder reports whether the reply has such an order.
	HasOrder() bool
}

// NamedIntent is a tool and the value at its intent_key.
type NamedIntent struct{ Tool, Value string }

type togetherKey struct{}

// WithTogether returns a context whose tool calls count as one group, even if other steps come between them. Within a
// group, a second call with the same tool and intent_key value needs approval.
func WithTogether(ctx context.Context) context.Context {
	return context.WithValue(ctx, togetherKey{}, map[NamedIntent]struct{}{})
}

// Together returns the intents of the calls that were started with ctx, or nil without [WithTogether].
func Together(ctx context.Context) map[NamedIntent]struct{} {
	intents, _ := ctx.Value(togetherKey{}).(map[NamedIntent]struct{})
	return intents
}

// AgentReportError accompanies the error of a sub-agent that failed or was cancelled. Journals store its fields by name.
type AgentReportError struct {
	// Usage has the members of an agent.Usage.
	Usage map[string]int `json:"usage"`
	// Requests has, for each effect of the sub-agent, the first bytes of the call's request. The parent's model reads
	// them so that it does not request the same effects again.
	Requests map[protocol.OperationID]string `json:"requests"`
}

func (*AgentReportError) Error() string { return "the sub-agent gave no answer" }

// LeaseholdJournalName returns the type's name in journals. It must never change.
func (*AgentReportError) LeaseholdJournalName() string {
	return "github.com/leasehold/leasehold/pkg/internal/stepctx.AgentReportError"
}
