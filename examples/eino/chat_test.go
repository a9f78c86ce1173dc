package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// scriptedModel calls the functions that a message lists, and then says "Done." with the number of messages that it has read.
// It rejects a request that has a result and the word "reject".
func scriptedModel(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Messages []struct{ Role, Content string }
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	send := func(delta string) { fmt.Fprintf(w, "data: {\"choices\":[{\"index\":0,%s}]}\n\n", delta) }
	last := request.Messages[len(request.Messages)-1]
	switch {
	case last.Role == "tool" && strings.Contains(request.Messages[0].Content, "reject"):
		http.Error(w, `{"error":{"message":"refused"}}`, http.StatusBadRequest)
		return
	case last.Role == "tool" || last.Content == "hello":
		send(fmt.Sprintf(`"delta":{"role":"assistant","content":"Done. %d"}`, len(request.Messages)))
	default:
		send(`"delta":{"role":"assistant","content":"One moment."}`)
		for i, name := range strings.Fields(strings.TrimSuffix(last.Content, "reject")) {
			send(fmt.Sprintf(`"delta":{"tool_calls":[{"index":%d,"id":"c%[1]d","function":{"name":%q,"arguments":"{\"order\":17}"}}]}`, i, name))
		}
	}
	send(`"delta":{},"finish_reason":"stop"`)
}

// shop runs the chat with stubs. Each call of refund and ship waits for an approval.
type shop struct {
	*workflowtest.Env

	t       *testing.T
	replies []string
}

func newShop(t *testing.T) *shop {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(scriptedModel))
	t.Cleanup(server.Close)
	model, err := openai.New(openai.Config{BaseURL: server.URL, Model: "scripted"})
	if err != nil {
		t.Fatal(err)
	}
	env := workflowtest.New(t, answer, replace)
	env.Context = agent.WithConfig(env.Context, agent.Config{Models: map[string]agent.Model{"main": model}})
	env.UseTools(refund.Factory(), ship.Factory(), reserve.Factory(), release.Factory(), recall.Factory())
	for _, tool := range []string{"refund", "ship", "reserve", "release", "recall"} {
		workflowtest.Stub(env, tool, func(order Order) (Order, error) { return order, nil })
	}
	return &shop{Env: env, t: t}
}

// say sends a message whose id is its text.
func (s *shop) say(after time.Duration, text string) {
	s.replies = append(s.replies, workflowtest.Request(s.Env, after, say, text, Message{ID: text, Text: text}))
}

// expect runs the chat for a day, cancels it, and checks its answers and calls.
func (s *shop) expect(calls string, answers ...string) {
	s.t.Helper()
	s.Cancel(24 * time.Hour)
	if _, err := workflowtest.Run(s.Env, workflow.Define("chat", chat), Chat{Customer: "ann"}); !errors.Is(err, workflowtest.ErrCancelled) {
		s.t.Fatal(err)
	}
	var tools, got []string
	for _, call := range s.Calls() {
		tools = append(tools, call.Tool)
	}
	for _, reply := range s.replies {
		got = append(got, workflowtest.Published[string](s.Env, reply)...)
	}
	if strings.Join(tools, " ") != calls || strings.Join(got, "|") != strings.Join(answers, "|") {
		s.t.Errorf("the calls are %q, and the answers %q", tools, got)
	}
}

func TestCancellingTheChatKeepsFinishedWork(t *testing.T) {
	s := newShop(t)
	s.ApproveTool("ship")
	s.say(0, "replace")
	s.expect("reserve ship", "Done. 3")
}

func TestStopUndoesOnlyItsMessage(t *testing.T) {
	s := newShop(t)
	s.ApproveTool("ship")
	s.say(0, "replace")
	s.say(time.Minute, "replace refund")
	workflowtest.Send(s.Env, 2*time.Minute, stop, "replace")
	workflowtest.Send(s.Env, 3*time.Minute, stop, "replace refund")
	s.say(4*time.Minute, "hello")
	s.expect("reserve ship reserve ship recall release", "Done. 3", "Stopped. I undo the call reserve. I undo the call ship.", "Done. 5")
	if status := workflowtest.Published[Status](s.Env, "status"); len(status) != 4 || !status[2].Slow || status[2].Message != "replace refund" {
		t.Errorf("the chat has published %+v", status)
	}
}

func TestStopOfAWaitingMessageIsKept(t *testing.T) {
	s := newShop(t)
	s.ApproveTool("refund")
	s.Delay("refund", time.Minute)
	s.say(0, "refund")
	s.say(time.Second, "replace")
	workflowtest.Send(s.Env, 2*time.Second, stop, "replace")
	s.expect("refund", "Done. 3", "Stopped. Nothing was changed.")
}

func TestDeniedShipmentStopsTheRefund(t *testing.T) {
	s := newShop(t)
	s.DenyTool("ship")
	s.ApproveTool("refund")
	s.say(0, "replace refund")
	s.expect("reserve release", "Done. 4")
}

func TestTimeoutNamesWhatMayStillTakeEffectAndKeepsTheHistory(t *testing.T) {
	s := newShop(t)
	s.ApproveTool("refund")
	s.ApproveTool("ship")
	s.Delay("refund", 3*time.Hour)
	s.say(0, "replace refund")
	s.say(2*time.Hour, "hello")
	s.expect("reserve ship refund", "I could not finish that. The call replace has taken effect. The call refund may still take effect.", "Done. 3")
}

func TestStopDoesNotWaitForASlowCall(t *testing.T) {
	s := newShop(t)
	s.ApproveTool("refund")
	s.Delay("refund", 3*time.Hour)
	s.say(0, "refund")
	workflowtest.Send(s.Env, time.Minute, stop, "refund")
	s.expect("refund", "Stopped. The call refund may still take effect.")
}

func TestAgentsErrorBecomesAnAnswer(t *testing.T) {
	s := newShop(t)
	s.ApproveTool("refund")
	s.say(0, "refund reject")
	s.say(time.Minute, "hello")
	s.expect("refund", "I could not finish that. The call refund has taken effect.", "Done. 3")
}
