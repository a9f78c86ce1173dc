package control

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// A Python app's agent framework does not tell a tool function which of the model's tool calls it is serving. So each tool call
// is matched with an operation by its tool and arguments. A call is "open" for a match until its conversation has another reply.

// requestedCall is a tool call that a model has requested in a reply to a Python app's agent framework.
type requestedCall struct {
	agent.Call

	turn *step
	// steps has the ids of the steps that may have executed this call.
	steps []protocol.StepID
}

// stepID returns the step that executed the call, or "" if there is no candidate or more than one.
func (c *requestedCall) stepID() protocol.StepID {
	if len(c.steps) != 1 {
		return ""
	}
	return c.steps[0]
}

// linkCalls sets StepID on the calls that frameworks have made for the given turns.
func (s *Service) linkCalls(ctx context.Context, turns []*store.StepView, all []*step) error {
	if !slices.ContainsFunc(turns, func(view *store.StepView) bool { return all[view.Number-1].reply.CallsTools }) {
		return nil
	}
	steps := stepsAround(turns, all)
	sources := make([]dbquery.StepSource, len(steps))
	for i, st := range steps {
		sources[i].OperationID = st.firstOperation
		if st.reply.CallsTools {
			sources[i] = st.source
		}
	}
	documents, err := dbquery.CallDocuments(ctx, s.store.Pool(), sources)
	if err != nil {
		return err
	}
	calls := matchCalls(steps, documents)
	for _, view := range turns {
		for i, call := range calls[view.StepID] {
			if i < len(view.Turn.Calls) { // a reply that is too large lists none
				view.Turn.Calls[i].StepID = call.stepID()
			}
		}
	}
	return nil
}

// stepsAround returns the part of all that contains the given turns. It extends that part at both ends until no tool
// call is open for a match. So the matches do not depend on how the steps are split into pages.
func stepsAround(turns []*store.StepView, all []*step) []*step {
	open := map[string]bool{}
	start := 0
	for i, st := range all {
		delete(open, st.reply.Conversation)
		switch {
		case len(open) > 0:
		case st.Number <= turns[0].Number:
			start = i
		case st.Number > turns[len(turns)-1].Number:
			return all[start:i]
		}
		if st.reply.CallsTools {
			open[st.reply.Conversation] = true
		}
	}
	return all[start:]
}

// matchCalls returns the calls of each reply. documents has the result of dbquery.CallDocuments for each step.
func matchCalls(steps []*step, documents []json.RawMessage) map[protocol.StepID][]*requestedCall {
	byReply := map[protocol.StepID][]*requestedCall{}
	var open []*requestedCall
	for i, st := range steps {
		if st.Kind == "call" {
			matchOperation(open, st, documents[i])
			continue
		}
		open = slices.DeleteFunc(open, func(c *requestedCall) bool { return c.turn.reply.Conversation == st.reply.Conversation })
		var calls []agent.Call
		_ = json.Unmarshal(documents[i], &calls) // other steps have none
		for _, call := range calls {
			byReply[st.StepID] = append(byReply[st.StepID], &requestedCall{Call: call, turn: st})
		}
		open = append(open, byReply[st.StepID]...)
	}
	return byReply
}

// matchOperation assigns the step st to the first unmatched call in open whose tool and arguments fit the step's
// request. It assigns nothing if a different call in open could also have caused the step.
func matchOperation(open []*requestedCall, st *step, request json.RawMessage) {
	fits := func(c *requestedCall) bool { return c.Target == st.Target && includes(request, c.Arguments) }
	i := slices.IndexFunc(open, func(c *requestedCall) bool { return c.steps == nil && fits(c) })
	if i < 0 {
		// Every call that fits already has a step. So either st or one of those steps came from workflow code, not from
		// the model. It is not known which, so add st as a second candidate, which makes those calls ambiguous.
		for _, c := range open {
			if fits(c) {
				c.steps = append(c.steps, st.StepID)
			}
		}
		return
	}
	first := open[i]
	for _, c := range open {
		switch {
		case c.steps != nil || c.Target != st.Target:
		case c.turn == first.turn && bytes.Equal(c.Arguments, first.Arguments): // equal calls take their steps in order
		case fits(c), includes(c.Arguments, first.Arguments): // ambiguous: c's extra arguments may differ only by conversion
			return
		}
	}
	first.steps = []protocol.StepID{st.StepID}
}

// includes reports whether whole has every value of part. A framework adds defaults at any depth, and reads "5" as 5.
func includes(whole, part json.RawMessage) bool {
	if len(whole) == 0 || len(part) == 0 {
		return false
	}
	switch part[0] {
	case '{':
		var have, want map[string]json.RawMessage
		ok := json.Unmarshal(whole, &have) == nil && json.Unmarshal(part, &want) == nil
		for name, value := range want {
			ok = ok && includes(have[name], value)
		}
		return ok
	case '[':
		var have, want []json.RawMessage
		return json.Unmarshal(whole, &have) == nil && json.Unmarshal(part, &want) == nil && slices.EqualFunc(have, want, includes)
	}
	return bytes.Equal(whole, part) || bytes.Equal(whole, bytes.Trim(part, `"`))
}
