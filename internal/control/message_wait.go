package control

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// messageWaitsFor returns the cause, such as a pending approval, that an operator must resolve before the agent reads
// the message g. It returns "" if there is no such cause, if the message is an interrupt, or if g is not a message to
// an agent. A failed read also gives "", because the result is only advice.
func (s *Service) messageWaitsFor(ctx context.Context, g store.Signal) store.CauseKind {
	var m struct{ Interrupt bool }
	if g.Name != string(agent.NextMessage) || json.Unmarshal(g.Data, &m) != nil || m.Interrupt {
		return ""
	}
	if g.Start != nil {
		g.TaskID = cmp.Or(g.TaskID, g.Start.TaskID)
	}
	target, err := s.findInScope(ctx, g.TaskID, g.RunID)
	if err != nil || target.Workflow != agent.Name {
		return ""
	}
	kinds, err := s.readCauses(ctx, []protocol.RunID{target.RunID})
	if err != nil || WaitNotice(kinds[target.RunID]) == "" {
		return ""
	}
	return kinds[target.RunID]
}

// WaitNotice tells a sender that the agent waits for an operator. It returns "" for other causes.
func WaitNotice(cause store.CauseKind) string {
	const queued = " The message waits for its turn."
	return map[store.CauseKind]string{
		store.CauseQuestion: "The agent has asked a question that only an operator can answer." + queued + " An interrupt would withdraw the question.",
		store.CauseApproval: "The agent has a call that only an operator can approve." + queued + " An interrupt would withdraw the call.",
		store.CauseReview:   "The agent has a call that an operator must review." + queued,
	}[cause]
}
