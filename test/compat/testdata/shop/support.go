package shop

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
)

var wire = functool.Define("wire", functool.Options{Approval: true}, post)

var (
	conversation = &framework.Conversation{Model: "chat"}
	callWire     = framework.Func(conversation, wire.Tool)
)

const offers = `[{"type": "function", "function": {"name": "wire", "parameters": {"type": "object", "properties": {"task": {"type": "string"}}}}}]`

var support = workflow.Define("support", func(ctx context.Context, run *workflow.Run, prompt string) (string, error) {
	return framework.Run(ctx, run, "agent", func(ctx context.Context) (string, error) { return ask(ctx, prompt) })
})

type message struct {
	Role    string     `json:"role"`
	Content string     `json:"content"`
	CallID  string     `json:"tool_call_id,omitempty"`
	Calls   []toolCall `json:"tool_calls,omitempty"`
}

type toolCall struct {
	ID       string `json:"id"`
	Type     string `json:"type"`
	Function struct {
		Name      string `json:"name"`
		Arguments string `json:"arguments"`
	} `json:"function"`
}

// ask stands in for a framework's agent. Like most, it starts a goroutine for each call of a reply.
func ask(ctx context.Context, prompt string) (string, error) {
	messages := []message{{Role: "user", Content: prompt}}
	for {
		reply, err := complete(ctx, messages)
		if err != nil || len(reply.Calls) == 0 {
			return reply.Content, err
		}
		results, errs := make([]message, len(reply.Calls)), make([]error, len(reply.Calls))
		var calls sync.WaitGroup
		for i, call := range reply.Calls {
			calls.Go(func() { results[i], errs[i] = execute(ctx, call) })
		}
		calls.Wait()
		if err := errors.Join(errs...); err != nil {
			return "", err
		}
		messages = append(append(messages, reply), results...)
	}
}

func execute(ctx context.Context, call toolCall) (message, error) {
	var in intent
	if err := json.Unmarshal([]byte(call.Function.Arguments), &in); err != nil {
		return message{}, err
	}
	text, err := callWire(ctx, in)
	return message{Role: "tool", CallID: call.ID, Content: text}, err
}

func complete(ctx context.Context, messages []message) (message, error) {
	history, err := json.Marshal(messages)
	if err != nil {
		return message{}, err
	}
	body := fmt.Appendf(nil, `{"messages": %s, "tools": %s}`, history, offers)
	// The conversation's client opens no connection, and reads only the path.
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://model.invalid/v1/chat/completions", bytes.NewReader(body))
	if err != nil {
		return message{}, err
	}
	resp, err := conversation.Client().Do(req)
	if err != nil {
		return message{}, err
	}
	defer resp.Body.Close()
	var completion struct{ Choices [1]struct{ Message message } }
	err = json.NewDecoder(resp.Body).Decode(&completion)
	return completion.Choices[0].Message, err
}
