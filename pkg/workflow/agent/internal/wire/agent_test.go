package wire_test

import (
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestAgentRecoversThroughEveryAPI(t *testing.T) {
	t.Parallel()
	var (
		call    = modeltest.Reply{Reasoning: "Refund it.", Calls: []modeltest.ToolCall{modeltest.Call("refund", `{}`)}}
		works   = modeltest.Reply{Text: "{}"} // answers the minimal request that follows a rejection
		summary = modeltest.Reply{Text: "I have refunded."}
		answer  = modeltest.Reply{Text: `{"n":1}`}
	)
	eachAPI(t, func(t *testing.T, api string) {
		for name, tt := range map[string]struct {
			script       []modeltest.Reply
			turns, calls int
		}{
			"overflow in a list":      {[]modeltest.Reply{call, {Status: 400, Body: "[" + problem("Input is too long") + "]"}, works, summary, answer}, 4, 1},
			"overflow under 200":      {[]modeltest.Reply{call, {Body: `{"error":{"code":400,"message":"prompt is too long"}}`}, works, summary, answer}, 4, 1},
			"server refuses its call": {[]modeltest.Reply{{Status: 400, Body: `{"error":{"code":"tool_use_failed"}}`}, answer}, 2, 0},
			"null arguments":          {[]modeltest.Reply{modeltest.Calls(modeltest.Call("refund", "null")), answer}, 2, 1},
			"think tags":              {[]modeltest.Reply{{Text: "<think>\nEasy.\n</think>\n\n" + answer.Text}}, 1, 0},
			"gateway timeout":         {[]modeltest.Reply{{Status: 524, Body: "timeout"}, answer}, 2, 0},
			"cut reply":               {[]modeltest.Reply{{Text: "I will refund", Calls: call.Calls, Cut: true}, answer}, 2, 0},
			"truncated call":          {[]modeltest.Reply{{Reasoning: "Hm.", Calls: call.Calls, Truncated: true}, answer}, 2, 0},
			"truncated reasoning":     {[]modeltest.Reply{{Reasoning: "Hm.", Truncated: true}, answer}, 2, 0},
			"rejected signature":      {[]modeltest.Reply{call, {Status: 400, Body: problem("Corrupted thought signature")}, works, answer}, 2, 1},
		} {
			var requests atomic.Int32
			// The server rejects this parameter in a compaction, which has no tools.
			c := setup(t, api, openai.Config{Params: fields(`{"parallel_tool_calls":false}`)}, func(modeltest.Request) modeltest.Reply {
				return tt.script[min(int(requests.Add(1)), len(tt.script))-1]
			})
			env := workflowtest.New(t)
			workflowtest.Stub(env, "refund", func(struct{}) (string, error) { return strings.Repeat("done ", 500), nil })
			out, err := workflowtest.Run(env, agent.New(agent.Config{Models: map[string]agent.Model{"main": c.Model}, Tools: map[string]agent.Tool{"refund": {}}}),
				agent.Input{Model: "main", Prompt: "Refund", Tools: []string{"refund"}, AnswerSchema: json.RawMessage(`{"type":"object"}`)})
			if err != nil || string(out.Answer) != answer.Text || out.Turns != tt.turns || len(env.Calls()) != tt.calls || int(requests.Load()) != len(tt.script) {
				t.Errorf("%s: %s after %d turns, %d requests and %d calls: %v", name, out.Answer, out.Turns, requests.Load(), len(env.Calls()), err)
			}
		}
	})
}

// runAgent runs an agent with the tool "refund", which rejects the charge "bad". The last reply repeats.
func runAgent(t *testing.T, env *workflowtest.Env, api, params string, script ...modeltest.Reply) (c *client, answer string) {
	t.Helper()
	c = setup(t, api, openai.Config{Params: fields(params)}, func(r modeltest.Request) modeltest.Reply { return script[min(r.Turn(), len(script))-1] })
	workflowtest.Stub(env, "refund", func(req struct{ Charge string }) (string, error) {
		if req.Charge == "bad" {
			return "", errors.New("no such charge")
		}
		return "done", nil
	})
	out, err := workflowtest.Run(env, agent.New(agent.Config{Models: map[string]agent.Model{"main": c.Model}, Tools: map[string]agent.Tool{"refund": {}}}),
		agent.Input{Model: "main", Prompt: "Refund", Tools: []string{"refund"}})
	if err == nil {
		err = json.Unmarshal(out.Answer, &answer)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, answer
}

func TestAnthropicGetsIsErrorOnFailedResults(t *testing.T) {
	t.Parallel()
	calls := modeltest.Calls(modeltest.Call("refund", `{"Charge":"good"}`), modeltest.Call("refund", `{"Charge":"bad"}`), modeltest.Call("invented", `{}`))
	c, _ := runAgent(t, workflowtest.New(t), messages, `{}`, calls, modeltest.Reply{Text: "Done"})
	body := c.last().Body
	expectJSON(t, body, "/messages/2/content/1/is_error", "true")
	expectJSON(t, body, "/messages/2/content/2/is_error", "true")
	if n := strings.Count(string(body), "is_error"); n != 2 {
		t.Errorf("%d results have is_error: %s", n, body)
	}
}

func TestTextBeforeAnUnopenedThinkTagIsKept(t *testing.T) {
	t.Parallel()
	const unopened = "End it with:\n</think>\n\nThen answer."
	eachAPI(t, func(t *testing.T, api string) {
		for text, want := range map[string]string{unopened: unopened, "</think>\n\nYes": "</think>\n\nYes", "<think>" + unopened: "Then answer."} {
			env := workflowtest.New(t)
			if _, answer := runAgent(t, env, api, `{}`, modeltest.Reply{Text: text}); answer != want {
				t.Errorf("%q became %q", text, answer)
			}
		}
	})
}

func TestNotFoundAndRateLimitsSetNothingAside(t *testing.T) {
	t.Parallel()
	// The status 0 is a reply, as is everything after the list.
	for _, statuses := range [][]int{{404, 0, 429}, {404, 0, 404}, {404, 0, 404, 0, 404, 0, 404}} {
		var requests atomic.Int32
		c := setup(t, messages, openai.Config{}, func(r modeltest.Request) modeltest.Reply {
			if i := int(requests.Add(1)) - 1; i < len(statuses) && statuses[i] != 0 {
				return modeltest.Reply{Status: statuses[i], Body: problem("no")}
			}
			if r.Turn() == 1 {
				return modeltest.Calls(modeltest.Call("refund", `{}`))
			}
			return modeltest.Reply{Text: "Done"}
		})
		env := workflowtest.New(t)
		workflowtest.Stub(env, "refund", func(struct{}) (string, error) { return "receipt 7", nil })
		workflowtest.Send(env, time.Hour, agent.NextMessage, agent.UserMessage{Text: "Thanks", End: true})
		_, err := workflowtest.Run(env, agent.New(agent.Config{Models: map[string]agent.Model{"main": c.Model}, Tools: map[string]agent.Tool{"refund": {}}}),
			agent.Input{Model: "main", Conversation: true, Prompt: "Order 4711", Tools: []string{"refund"}})
		for _, want := range []string{"Order 4711", "receipt 7", "Thanks"} {
			if err != nil || !strings.Contains(string(c.last().Body), want) {
				t.Errorf("%v: %v, or the last request lacks %q", statuses, err, want)
			}
		}
	}
}
