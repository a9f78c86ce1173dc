package openai_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

func hello() agent.Request {
	return agent.Request{Messages: []agent.Message{{Role: agent.RoleUser, Content: "Hello"}}}
}

func setup(t *testing.T, cfg openai.Config, script func(modeltest.Request) modeltest.Reply) (*openai.Model, *modeltest.Server) {
	t.Helper()
	server := modeltest.Start(script)
	t.Cleanup(server.Close)
	cfg.BaseURL, cfg.Model = server.BaseURL, "small"
	model, err := openai.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return model, server
}

func always(reply modeltest.Reply) func(modeltest.Request) modeltest.Reply {
	return func(modeltest.Request) modeltest.Reply { return reply }
}

func keyFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestRequestHasTheDocumentedFormat(t *testing.T) {
	t.Parallel()
	model, server := setup(t, openai.Config{Params: agent.Fields{"temperature": json.RawMessage("0.2")}}, always(modeltest.Reply{Text: "Hi"}))
	_, err := model.Complete(t.Context(), agent.Request{
		Messages: []agent.Message{
			{Role: agent.RoleSystem, Content: "Be brief."},
			{Role: agent.RoleUser, Content: "Refund"},
			{Role: agent.RoleAssistant, Extra: agent.Fields{"reasoning": json.RawMessage(`"Hm."`), "a.b": json.RawMessage(`[1]`)}, Calls: []agent.ToolCall{
				{ID: "c1", Name: "refund", Arguments: `{"n":1}`, Extra: agent.Fields{"extra_content": json.RawMessage(`{"signature":"c2ln"}`)}},
			}},
			{Role: agent.RoleTool, CallID: "c1", Content: "ok"},
			{Role: agent.RoleAssistant, Content: "Done"},
		},
		Tools: []agent.Function{{Name: "refund", Description: "Refund an order.", Parameters: json.RawMessage(`{"maxProperties":9007199254740993}`)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	want, _ := protocol.Canonical([]byte(`{"model": "small", "temperature": 0.2, "messages": [
		{"role": "system", "content": "Be brief."},
		{"role": "user", "content": "Refund"},
		{"role": "assistant", "reasoning": "Hm.", "a.b": [1], "tool_calls": [
			{"id": "c1", "type": "function", "function": {"name": "refund", "arguments": "{\"n\":1}"}, "extra_content": {"signature": "c2ln"}}]},
		{"role": "tool", "tool_call_id": "c1", "content": "ok"},
		{"role": "assistant", "content": "Done"}],
		"tools": [{"type": "function", "function": {"name": "refund", "description": "Refund an order.",
			"parameters": {"type": "object", "properties": {}, "maxProperties": 9007199254740993}}}]}`))
	if got, err := protocol.Canonical(server.Requests()[0].Body); err != nil || string(got) != string(want) {
		t.Errorf("%v\n got %s\nwant %s", err, got, want)
	}
}

func TestRepliesOfCompatibleServersAreRead(t *testing.T) {
	t.Parallel()
	refund := agent.ToolCall{ID: "c1", Name: "refund", Arguments: `{"n":1}`}
	for name, tt := range map[string]struct {
		message string
		want    agent.Message
	}{
		"null content and output-only members": {
			`{"content":null,"refusal":null,"annotations":[],"tool_calls":[{"id":"c1","type":"function","function":{"name":"refund","arguments":"{\"n\":1}"}}]}`,
			agent.Message{Calls: []agent.ToolCall{refund}},
		},
		"reasoning and an index": {
			`{"content":"","reasoning":"Hm.","tool_calls":[{"id":"c1","index":0,"function":{"name":"refund","arguments":"{\"n\":1}"}}]}`,
			agent.Message{Calls: []agent.ToolCall{refund}, Extra: agent.Fields{"reasoning": json.RawMessage(`"Hm."`)}},
		},
		"arguments as an object, a signature and no id": {
			`{"tool_calls":[{"function":{"name":"refund","arguments":{"n":1}},"signature":"c2ln"}]}`,
			agent.Message{Calls: []agent.ToolCall{{Name: "refund", Arguments: `{"n":1}`, Extra: agent.Fields{"signature": json.RawMessage(`"c2ln"`)}}}},
		},
		"an empty list of calls": {`{"content":"Hi","tool_calls":[],"reasoning_content":null}`, agent.Message{Content: "Hi"}},
		"content in parts":       {`{"content":[{"type":"thinking"},{"type":"text","text":"Hi"}],"tool_calls":null}`, agent.Message{Content: "Hi"}},
	} {
		model, _ := setup(t, openai.Config{}, always(modeltest.Reply{
			Body: `{"choices":[{"finish_reason":"length","message":` + tt.message + `}],"usage":{"prompt_tokens":7,"completion_tokens":3}}`,
		}))
		tt.want.Role = agent.RoleAssistant
		want := agent.Response{Message: tt.want, FinishReason: "length", Usage: agent.Usage{InputTokens: 7, OutputTokens: 3}}
		got, err := model.Complete(t.Context(), hello())
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", name, err, diff)
		}
	}
}

// kindOf classifies an error as the agent does.
func kindOf(err error) (agent.ErrorKind, time.Duration) {
	if e, ok := errors.AsType[*agent.ModelError](err); ok {
		return e.Kind, e.RetryAfter
	}
	return agent.Lost, 0
}

func TestErrorsAreClassifiedAndNeverRetried(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		status     int
		body, text string
		want       agent.ErrorKind
	}{
		{401, `{"error":{"message":"Wrong key sk-secret"}}`, "rejected the API key in", agent.Rejected},
		{404, `{"error":"no such model"}`, "no such model; check base_url and model", agent.Rejected},
		{402, `pay first`, "402", agent.Rejected},
		{400, `{"error":{"message":"The credit balance is too low"}}`, "400", agent.Rejected},
		{307, `moved`, "check base_url", agent.Rejected},
		{400, `{"error":{"message":"unknown parameter"}}`, "unknown parameter", agent.Rejected},
		{429, `{"error":{"code":"insufficient_quota"}}`, "429", agent.Rejected},
		{200, `<html>`, "check base_url", agent.Rejected},
		{429, `{"error":{"message":"slow down"}}`, "slow down", agent.Unavailable},
		{502, `<html>Bad gateway</html>`, "Bad gateway", agent.Unavailable},
		{400, `{"error":{"code":"context_length_exceeded"}}`, "400", agent.ContextFull},
		{400, `{"error":{"code":400,"type":"exceed_context_size_error"}}`, "400", agent.ContextFull},
		{400, `{"object":"error","message":"Too many tokens for the maximum context length","code":400}`, "400", agent.ContextFull},
		{504, `timeout`, "504", agent.Lost},
		{200, `{"error":{"message":"upstream failed for sk-secret"}}`, "upstream failed", agent.Lost},
	} {
		model, server := setup(t, openai.Config{APIKeyFile: keyFile(t, "sk-secret")}, always(modeltest.Reply{
			Status: tt.status, Body: tt.body, Header: http.Header{"Retry-After": {"7"}, "Location": {"/v1/chat/completions"}},
		}))
		_, err := model.Complete(t.Context(), hello())
		if err == nil {
			t.Fatalf("%d %s is a reply", tt.status, tt.body)
		}
		account := tt.status == 401 || tt.status == 402 || tt.status == 404 || strings.Contains(tt.body, "quota")
		if failure, ok := errors.AsType[*agent.ModelError](err); ok && failure.Account != account {
			t.Errorf("%d %s: Account is %t", tt.status, tt.body, failure.Account)
		}
		kind, after := kindOf(err)
		if kind != tt.want || kind == agent.Unavailable && after != 7*time.Second || len(server.Requests()) != 1 ||
			!strings.Contains(err.Error(), tt.text) || strings.Contains(err.Error(), "sk-secret") {
			t.Errorf("%d %s: %s after %s and %d requests: %v", tt.status, tt.body, kind, after, len(server.Requests()), err)
		}
	}
}

func TestOnlyASentRequestCountsAsLost(t *testing.T) {
	t.Parallel()
	model, server := setup(t, openai.Config{}, func(modeltest.Request) modeltest.Reply { panic(http.ErrAbortHandler) })
	_, err := model.Complete(t.Context(), hello())
	if kind, _ := kindOf(err); err == nil || kind != agent.Lost {
		t.Errorf("cut connection: %s: %v", kind, err)
	}
	server.Close()
	_, err = model.Complete(t.Context(), hello())
	if kind, _ := kindOf(err); kind != agent.Unavailable {
		t.Errorf("refused connection: %s: %v", kind, err)
	}
}

func TestKeyComesOnlyFromItsFile(t *testing.T) { //nolint:paralleltest // sets the environment
	t.Setenv("OPENAI_API_KEY", "sk-environment")
	model, server := setup(t, openai.Config{}, always(modeltest.Reply{Text: "Hi"}))
	if _, err := model.Complete(t.Context(), hello()); err != nil || server.Requests()[0].Header.Get("Authorization") != "" {
		t.Errorf("%v, %v", err, server.Requests())
	}

	file := keyFile(t, "old")
	model, server = setup(t, openai.Config{APIKeyFile: file}, always(modeltest.Reply{Text: "Hi"}))
	if err := os.Rename(keyFile(t, "\ufeffnew\r\n"), file); err != nil {
		t.Fatal(err)
	}
	if _, err := model.Complete(t.Context(), hello()); err != nil || server.Requests()[0].Header.Get("Authorization") != "Bearer new" {
		t.Errorf("%v, %v", err, server.Requests())
	}
	for _, file := range []string{keyFile(t, "\n"), keyFile(t, "KEY = secret"), file + ".missing"} {
		if _, err := openai.New(openai.Config{APIKeyFile: file}); err == nil || !strings.HasPrefix(err.Error(), "api_key_file: ") {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestChoiceThatReportsAFailureIsNotAStop(t *testing.T) {
	t.Parallel()
	const native = `"provider_specific_fields":{"native_finish_reason":"error"}`
	for _, tt := range []struct{ members, reason, failure string }{
		{members: `"finish_reason":"stop","error":null`, reason: "stop"},
		{members: `"index":0`}, // a server that never reports a reason
		{members: `"finish_reason":null`, failure: "no finish reason"},
		{members: `"finish_reason":""`},
		{members: `"finish_reason":"stop","error":{"code":502,"message":"upstream went away"}`, failure: "upstream went away"},
		{members: `"finish_reason":"stop",` + native, reason: "error"},
		{members: `"finish_reason":"tool_calls",` + native, reason: "error"},
		{members: `"finish_reason":"content_filter",` + native, reason: "content_filter"},
	} {
		model, _ := setup(t, openai.Config{}, always(modeltest.Reply{Body: `{"choices":[{"message":{"content":"The refund of 1"},` + tt.members + `}]}`}))
		got, err := model.Complete(t.Context(), hello())
		if kind, _ := kindOf(err); got.FinishReason != tt.reason || (err != nil) != (tt.failure != "") ||
			err != nil && (kind != agent.Lost || !strings.Contains(err.Error(), tt.failure)) {
			t.Errorf("%s: finish reason %q, error %v", tt.members, got.FinishReason, err)
		}
	}
}
