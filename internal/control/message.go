package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// checkMessage refuses a message that an agent would ignore or never receive. It leaves a missing
// task to the database.
func (s *Service) checkMessage(ctx context.Context, g store.Signal) error {
	if g.Name != string(agent.NextMessage) {
		return nil
	}
	var (
		target dbquery.ScopeView
		input  json.RawMessage
		err    error
	)
	if g.Start != nil {
		target.Workflow, input = g.Start.Workflow, g.Start.Input
	} else if target, err = s.findInScope(ctx, g.TaskID, g.RunID); err == nil && target.Workflow == agent.Name {
		input, err = s.builtInInput(ctx, target)
	}
	switch {
	case err != nil || target.Workflow != agent.Name || input == nil && g.Start == nil:
		return ignoreAbsent(err)
	case !isConversation(target.Workflow, input):
		return fmt.Errorf("%w: the task takes no messages, because its input lacks conversation: true", protocol.ErrNotAllowed)
	case !g.RunID.IsZero():
		return fmt.Errorf("%w: send a message to the task, because a conversation can continue in another run", protocol.ErrNotAllowed)
	}
	return checkMessageData(g.Data)
}

func checkMessageData(data json.RawMessage) error {
	err := new(agent.UserMessage).UnmarshalJSON(data)
	if err == nil {
		return nil
	}
	if invalid, ok := errors.AsType[*protocol.FieldError](err); ok {
		return &protocol.FieldError{Field: "data." + invalid.Field, Err: invalid.Err}
	}
	if mistyped, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mistyped.Field != "" {
		return invalidField("data."+mistyped.Field, "cannot be a JSON "+mistyped.Value)
	}
	problem := "must be an object with text, images or end, optionally with interrupt"
	if field, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		problem += ", and not " + field
	}
	return invalidField("data", problem)
}

// isConversation reports whether a run with this workflow and unmasked input takes messages.
func isConversation(workflow string, input json.RawMessage) bool {
	var in struct{ Conversation bool }
	return workflow == agent.Name && json.Unmarshal(input, &in) == nil && in.Conversation
}

// TakesMessages reports whether a run is a live conversation. The run may be masked.
func (s *Service) TakesMessages(ctx context.Context, run store.RunView) (bool, error) {
	if run.Workflow != agent.Name || run.Status.Terminal() {
		return false, nil
	}
	if len(members("$masked", run.Input)) > 0 {
		ctx, err := s.admitRun(ctx, run.RunID)
		if err != nil {
			return false, err
		}
		if run, err = s.store.GetRun(ctx, run.RunID); err != nil {
			return false, err
		}
	}
	return isConversation(run.Workflow, run.Input), nil
}

// addMessages sets Message on the steps of an agent's page that have received one.
func (s *Service) addMessages(ctx context.Context, page []store.StepView, all []*step, private bool) error {
	var (
		views   []*store.StepView
		sources []dbquery.StepSource
	)
	for i, st := range page {
		switch {
		case st.Kind != "signal" || agent.MessageTurn(st.StepID) == 0:
		case st.Status == store.StepSucceeded:
			views, sources = append(views, &page[i]), append(sources, all[st.Number-1].source)
		case st.Status == store.StepWaiting && st.Detail == "":
			page[i].Detail = "waiting for a message"
		}
	}
	if len(views) == 0 {
		return nil
	}
	outputs, err := dbquery.StepOutputs(ctx, s.store.Pool(), sources, All)
	for i, out := range outputs {
		var m agent.UserMessage
		_ = json.Unmarshal(out.Value, &m) // the agent has decoded it
		views[i].Message = &store.MessageView{
			Turn: agent.MessageTurn(views[i].StepID), Text: maskText(m.Text, private), Images: len(m.Images), End: m.End, Interrupt: m.Interrupt,
		}
	}
	return err
}

// MessageNote describes what a message has besides its text, or returns "".
func MessageNote(m *store.MessageView) string {
	var parts []string
	if m.Interrupt {
		parts = append(parts, "interrupt")
	}
	if m.Images > 0 {
		parts = append(parts, fmt.Sprintf("%d image(s)", m.Images))
	}
	if m.End {
		parts = append(parts, "ends the conversation")
	}
	return strings.Join(parts, ", ")
}

// withoutHistory replaces a conversation's history with a placeholder that gives its size. A conversation passes the history from
// one run to the next, so it appears in one run's result and in the next run's input. The history is left out because it is
// large, and may contain text that the transcript masks.
func withoutHistory(run store.RunView) store.RunView {
	if run.Workflow != agent.Name {
		return run
	}
	abridge := func(input json.RawMessage) json.RawMessage {
		object := decodeObject(input)
		if object["continued"] == nil {
			return input
		}
		object["continued"] = fmt.Appendf(nil, `"(%d bytes of history)"`, len(object["continued"]))
		input, _ = json.Marshal(object) // its members are JSON
		return input
	}
	run.Input = abridge(run.Input)
	if next := decodeObject(run.Result)["continued_with"]; next != nil {
		run.Result = fmt.Appendf(nil, `{"continued_with":%s}`, abridge(next))
	}
	return run
}
