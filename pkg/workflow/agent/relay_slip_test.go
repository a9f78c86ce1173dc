package agent_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

const noteSchema = `{"type":"object","properties":{"memo":{"type":"string"},"tip":{"type":"integer"}},"required":["memo"],"additionalProperties":false}`

func TestInsistenceRepairsOnlyAFunctionWithoutEffect(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tool, child string
		passes      bool
	}{"local": {"", "", true}, "read": {"get", "", true}, "write": {"put", "", false}, "child": {"", "get", false}} {
		for arguments, problem := range map[string]string{`{}`: "missing property 'memo'", `{"memo":"","dry_run":true}`: "'dry_run' not allowed"} {
			s := setupRelay(t, "chat", pays(arguments), pays(arguments), pays(arguments))
			s.Context = context.WithValue(s.Context, stepctx.ReadOnlyKey{}, stepctx.ReadOnlyCheck(func(tool string) bool { return tool == "get" }))
			workflowtest.Send(s.Env, answeredAt, agent.RetryModel, struct{}{})
			req := relayRequest("chat", userPays)
			req.Functions["pay"], req.Children = c.tool, map[string]string{"pay": c.child}
			req.Schemas = map[string]json.RawMessage{"pay": json.RawMessage(noteSchema)}
			body, err := s.send(req)
			if err != nil || strings.Contains(body, `{\"memo\":\"\"}`) != c.passes || (s.Elapsed() < answeredAt) != c.passes {
				t.Errorf("%s with %s: %s, %v after %s", name, arguments, body, err, s.Elapsed())
			}
			if told := s.server.Requests()[2].Last(); !strings.Contains(told, problem) {
				t.Errorf("%s: the model was told %q", name, told)
			}
		}
	}
}

func TestNullIsRemovedFromEveryCopyOfACall(t *testing.T) {
	t.Parallel()
	const chunk = `data: {"choices":[{"delta":{"tool_calls":[{"index":0,"id":"ID","function":{"name":"pay","arguments":"{\"memo\":\"ID\",\"tip\":null}"}}]}}]}` + "\n\n"
	oneIndex := strings.ReplaceAll(chunk, "ID", "first") + strings.ReplaceAll(chunk, "ID", "second") + `data: {"choices":[{"finish_reason":"tool_calls"}]}` + "\n\n"
	reply := pays(`{"memo": "first", "tip": null}`)
	reply.Calls = append(reply.Calls, modeltest.Call("pay", `{"memo":"second"}`))
	for _, c := range []struct {
		api   string
		reply modeltest.Reply
	}{{"chat", reply}, {"responses", reply}, {"anthropic", reply}, {"chat", modeltest.Reply{Body: oneIndex}}} {
		for _, stream := range []bool{false, true} {
			s, req := setupRelay(t, c.api, c.reply), relayRequest(c.api, userPays)
			req.Schemas = map[string]json.RawMessage{"pay": json.RawMessage(noteSchema)}
			if req.Stream = stream; stream {
				req.Body = append([]byte(`{"stream":true,`), req.Body[1:]...)
			}
			body, err := s.send(req)
			if err != nil || strings.Contains(body, "tip") || !strings.Contains(body, "first") || len(s.server.Requests()) != 1 {
				t.Errorf("%s, stream %t: %s, %v after %d requests", c.api, stream, body, err, len(s.server.Requests()))
			}
		}
	}
}

func TestGoFrameworkGetsChatCallsInOneForm(t *testing.T) {
	t.Parallel()
	const first, second = `"name":"pay","arguments":"{\"memo\":\"a\"}"`, `"name":"pay","arguments":"{\"memo\":\"b\"}"`
	const whole = `{"function":{"arguments":"{\"memo\":\"a\"}","name":"pay"},"id":"a","index":0,"type":"function"}`
	for name, c := range map[string]struct {
		fragments []string
		// calls is zero if the reply must be discarded.
		calls int
	}{
		"one index":    {[]string{`"index":0,"id":"a","function":{` + first + `}`, `"index":0,"id":"b","function":{` + second + `}`}, 2},
		"no index":     {[]string{`"id":"a","function":{"name":"pay"}`, `"id":"a","function":{` + first + `}`}, 1},
		"an object":    {[]string{`"index":0,"id":"a","function":{"name":"pay","arguments":{"memo":"a"}}`}, 1},
		"a split name": {[]string{`"index":0,"id":"a","function":{"name":"p"}`, `"index":0,"function":{"name":"ay","arguments":"{\"memo\":\"a\"}"}`}, 1},
		"listed twice": {[]string{`"index":0,"id":"a","function":{` + first + `}`, `"index":1,"id":"a","function":{` + first + `}`}, 1},
		"a new index":  {[]string{`"index":0,"id":"a","function":{"name":"pay"}`, `"index":1,"id":"a","function":{` + first + `}`}, 0},
	} {
		var stream strings.Builder
		for _, fragment := range c.fragments {
			stream.WriteString(`data: {"choices":[{"delta":{"tool_calls":[{` + fragment + `}]}}]}` + "\n\n")
		}
		s := setupRelay(t, "chat", modeltest.Reply{Body: stream.String() + `data: {"choices":[{"finish_reason":"tool_calls"}]}` + "\n\n"})
		req := relayRequest("chat", userPays)
		req.Schemas = map[string]json.RawMessage{"pay": json.RawMessage(`{"type":"object"}`)}
		body, err := s.send(req)
		if err != nil || strings.Count(body, `"name":"pay"`) != c.calls || c.calls > 0 && !strings.Contains(body, whole) {
			t.Errorf("%s: %s, %v", name, body, err)
		}
	}
}

func TestModelsCopyOfThePlaceholderIsNoAnswer(t *testing.T) {
	t.Parallel()
	s := setupRelayWith(t, "chat", func(r modeltest.Request) modeltest.Reply {
		if r.Turn() > 1 && !strings.Contains(r.Last(), "neither a call nor an answer") {
			return modeltest.Reply{Text: r.Messages[1].Content}
		}
		return pays(`{"memo":"rent","why":"due"}`)
	})
	req := relayRequest("chat", userPays)
	req.Functions["pay"], req.Schemas = "", map[string]json.RawMessage{"pay": json.RawMessage(noteSchema)}
	if body, err := s.send(req); err != nil || !strings.Contains(body, "rent") || len(s.server.Requests()[2].Messages) != 3 {
		t.Errorf("%s, %v", body, err)
	}
}
