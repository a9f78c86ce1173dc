package control

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// maxListedReply is the size in bytes of the largest reply in a transcript.
const maxListedReply = 512 << 10

// addTurns sets Turn on the model calls in a page of steps.
func (s *Service) addTurns(ctx context.Context, run store.RunView, page []store.StepView, all []*step, private bool) error {
	var (
		views   []*store.StepView
		sources []dbquery.StepSource
	)
	for i, st := range page {
		if all[st.Number-1].isTurn {
			views = append(views, &page[i])
			sources = append(sources, all[st.Number-1].source)
		}
	}
	if len(views) == 0 {
		return nil
	}
	outputs, err := dbquery.StepOutputs(ctx, s.store.Pool(), sources, maxListedReply)
	if err != nil {
		return err
	}
	for i, view := range views {
		var reply agent.Reply
		_ = json.Unmarshal(outputs[i].Value, &reply) // an omitted reply stays empty
		view.Turn = newTurn(builtInTurn(run.Workflow, view.StepID), reply, private)
		view.Turn.Number = all[view.Number-1].turn
		if outputs[i].Omitted {
			view.Turn.Note, view.Turn.Final = "The reply is too large for the transcript. The step's output has it.", false
		}
	}
	if err := s.linkCalls(ctx, views, all); err != nil {
		return err
	}
	addCallStatuses(views, all)
	return s.addAmendments(ctx, views, all, private)
}

// builtInTurn returns the turn number in the step id of a reply of the built-in agent, or 0 for any other
// step. That number keeps counting when the conversation continues in a new run.
func builtInTurn(workflow string, id protocol.StepID) int {
	if workflow != agent.Name {
		return 0
	}
	return agent.ReplyTurn(id)
}

func addCallStatuses(turns []*store.StepView, all []*step) {
	statuses := make(map[protocol.StepID]store.StepStatus, len(all))
	for _, st := range all {
		statuses[st.StepID] = st.Status
	}
	for _, view := range turns {
		for i, call := range view.Turn.Calls {
			if call.StepID != "" {
				view.Turn.Calls[i].Status = cmp.Or(statuses[call.StepID], call.Status)
			}
		}
	}
}

// CallStatus returns the status to display for a call, or "" if its step is not known.
func CallStatus(call store.TurnCallView) store.StepStatus {
	if call.StepID == "" && call.Error == "" {
		return ""
	}
	return call.Status
}

// addAmendments shows the arguments that operators have put in the place of the model's.
func (s *Service) addAmendments(ctx context.Context, turns []*store.StepView, all []*step, private bool) error {
	// An agent's own calls have effect version 1, so a higher version is an operator's amendment.
	amended := map[protocol.StepID]protocol.OperationID{}
	for _, st := range all {
		if parts, err := protocol.ParseOperationID(st.OperationID); err == nil && parts.EffectVersion > 1 {
			amended[st.StepID] = st.OperationID
		}
	}
	for _, view := range turns {
		for i, call := range view.Turn.Calls {
			if id, ok := amended[call.StepID]; ok {
				op, err := s.GetOperation(ctx, id)
				if err != nil {
					return err
				}
				view.Turn.Calls[i].AmendedArguments = maskDocument(op.Request, private)
			}
		}
	}
	return nil
}

// newTurn returns the view of a model's reply. If private is set, the view masks all that the model wrote, because the model may
// have repeated a hidden field. number is the turn number in the built-in agent, and 0 in any other workflow. Other workflows choose
// their own step ids, so their calls get no StepID here.
func newTurn(number int, reply agent.Reply, private bool) *store.TurnView {
	turn := &store.TurnView{
		Number: number, Text: maskText(reply.Text, private), Reasoning: maskText(reasoning(reply), private),
		InputTokens: reply.Usage.InputTokens, OutputTokens: reply.Usage.OutputTokens, Estimated: reply.Estimated,
		CachedTokens: reply.Usage.CachedTokens, ReasoningTokens: reply.Usage.ReasoningTokens, Fallback: reply.Fallback,
	}
	switch {
	case reply.Failure != "":
		turn.Note = fmt.Sprintf("No reply (%s): %s", reply.Failure, maskText(reply.Error, private))
	case reply.Compacts > 0:
		turn.Note = fmt.Sprintf("Compaction: this summary replaces %d earlier turn(s) for the model.", reply.Compacts)
	case reply.Problem != "":
		turn.Note = "Not accepted: " + maskText(reply.Problem, private)
	default:
		turn.Final = len(reply.Calls) == 0
	}
	if reply.Adapted != "" {
		turn.Note = strings.TrimSpace(turn.Note + " The model did not accept the whole request, so " + reply.Adapted + ".")
	}
	for i, c := range reply.Calls {
		call := store.TurnCallView{Name: cmp.Or(c.Target, maskText(c.Function, private)), Arguments: c.Arguments, Status: store.StepNotStarted}
		if c.Problem != "" {
			call.Status, call.Error = store.StepFailed, maskText(c.Problem, private)
		} else if number > 0 {
			call.StepID = agent.CallStep(number, i)
		}
		if c.Refused != "" {
			call.Arguments, _ = json.Marshal(c.Refused) // a string
		}
		call.Arguments = maskDocument(call.Arguments, private)
		turn.Calls = append(turn.Calls, call)
	}
	return turn
}

// reasoning returns a reply's reasoning. Older journals have it only in the member in which an
// OpenAI-compatible server returned it.
func reasoning(reply agent.Reply) string {
	if reply.Reasoning != "" {
		return reply.Reasoning
	}
	for _, member := range []string{"reasoning_content", "reasoning"} {
		var text string
		if json.Unmarshal(reply.Extra[member], &text) == nil && text != "" {
			return text
		}
	}
	return ""
}

// TurnTokens describes the tokens of a model call and its fallback, or returns "" if it had neither.
func TurnTokens(t *store.TurnView) string {
	part := func(tokens int, kind string) string {
		if tokens == 0 {
			return ""
		}
		return fmt.Sprintf(" (%d %s)", tokens, kind)
	}
	text := ""
	if t.InputTokens+t.OutputTokens > 0 {
		text = fmt.Sprintf("%d tokens in%s, %d out%s", t.InputTokens, part(t.CachedTokens, "cached"), t.OutputTokens, part(t.ReasoningTokens, "reasoning"))
		if t.Estimated {
			text += " (estimated)"
		}
	}
	if t.Fallback != "" {
		text = strings.TrimPrefix(text+", fallback model "+t.Fallback, ", ")
	}
	return text
}
