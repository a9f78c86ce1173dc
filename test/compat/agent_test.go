//go:build compat

package compat_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// agentConversation leaves an agent in its second turn, with a question and a call that needs approval.
func agentConversation(u *upgrade) continuation {
	run := u.old.create("agent", "agent", `{model: main, system: Be brief., prompt: Refund order 7, tools: [quick, pay, ask_user], approve: [pay]}`)
	u.old.awaitApproval("agent")
	// Under format 6 the reply is ordered, so its question is asked only after the call.
	if u.old.journalFormat(run) != 6 {
		u.old.awaitWaiting("agent", "turn-2.call-2")
	}
	u.expect("agent", `succeeded {"turns": 3, "usage": {"input_tokens": 30, "output_tokens": 6}, "answer": "Refunded."}`, "lookup", "refund")
	return continuation{resume: func() {
		u.new.approve("agent", "turn-2.call-1")
		u.new.awaitWaiting("agent", "turn-2.call-2")
		u.new.signal("agent", "turn-2.call-2", `{"answer": "the blue card"}`)
		u.new.awaitOutcome("agent")
		requests := u.model.received()
		if len(requests) != len(modelReplies) {
			u.t.Errorf("the model got %d requests for %d turns", len(requests), len(modelReplies))
			return
		}
		released, rebuilt := requests[1], requests[2]
		if diff := cmp.Diff(released, rebuilt[:min(len(released), len(rebuilt))]); diff != "" {
			u.t.Errorf("the conversation changed (-release +now):\n%s", diff)
		}
		for _, want := range []string{"signed-1", "agent/lookup-undone", "signed-2", "agent/refund-undone", "the blue card"} {
			if !strings.Contains(fmt.Sprint(rebuilt), want) {
				u.t.Errorf("the last request lacks %q: %v", want, rebuilt)
			}
		}
	}}
}

// modelReplies has the message of each turn. "reasoning" is a provider's own field, which must be sent back.
var modelReplies = []string{
	`{"content": "Looking.", "reasoning": "signed-1", "tool_calls": [
		{"id": "a", "type": "function", "function": {"name": "quick", "arguments": "{\"task\": \"agent/lookup\"}"}}]}`,
	`{"content": "Refunding.", "reasoning": "signed-2", "tool_calls": [
		{"id": "b", "type": "function", "function": {"name": "pay", "arguments": "{\"task\": \"agent/refund\"}"}},
		{"id": "c", "type": "function", "function": {"name": "ask_user", "arguments": "{\"question\": \"Which card?\"}"}}]}`,
	`{"content": "Refunded."}`,
}

// message is a message of a chat completion request.
type message struct {
	Role, Content, Reasoning string
	CallID                   string `json:"tool_call_id"`
	Calls                    []struct {
		ID       string
		Function struct{ Name, Arguments string }
	} `json:"tool_calls"`
}

// scriptedModel is a model server that chooses its reply by the number of earlier replies in the request.
type scriptedModel struct {
	url string

	mu       sync.Mutex // guards requests
	requests [][]message
}

func newScriptedModel(t *testing.T) *scriptedModel {
	m := &scriptedModel{}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	m.url = server.URL + "/v1"
	return m
}

func (m *scriptedModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var chat struct{ Messages []message }
	if err := json.NewDecoder(r.Body).Decode(&chat); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, chat.Messages)
	turn := len(slices.DeleteFunc(slices.Clone(chat.Messages), func(m message) bool { return m.Role != "assistant" }))
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"choices": [{"message": %s}], "usage": {"prompt_tokens": 10, "completion_tokens": 2}}`, modelReplies[min(turn, len(modelReplies)-1)])
}

func (m *scriptedModel) received() [][]message {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.requests)
}
