package wire_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/internal/wire"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

var update = flag.Bool("update", false, "rewrite the requests in testdata")

// everyKindOfMessage returns a conversation with each form that a request can contain.
func everyKindOfMessage() []agent.Message {
	const text = "<a> & \"é\" \u2028\x01\xff\n"
	images := []agent.Image{{MediaType: "image/png", Data: "AAAA"}, {URL: "https://example.com/a.png?x=1&y=2"}}
	call := func(id string) *agent.ToolCall {
		return &agent.ToolCall{ID: id, Name: "pay", Arguments: `{"z": "<b>", "n": 9007199254740993}`}
	}
	result := func(id, content string, images ...agent.Image) agent.Message {
		return agent.Message{Role: agent.RoleTool, CallID: id, Content: content, Images: images}
	}
	reply := func(key string, parts ...wire.Part) agent.Message {
		m := wire.Layout{Key: key}.Join(parts)
		m.Role = agent.RoleAssistant
		return m
	}
	signed, foreignID := *call("a"), strings.Repeat("x.", 40)
	signed.Extra = fields(`{"extra_content": {"signature": "<s>"}}`)
	return []agent.Message{
		{Role: agent.RoleSystem, Content: text},
		{Role: agent.RoleAssistant, Content: "Welcome"},
		{Role: agent.RoleUser, Content: text, Images: images},
		{Role: agent.RoleAssistant, Calls: []agent.ToolCall{signed, *call(foreignID)}, Extra: fields(`{"reasoning_content": "1 < 2"}`)},
		result("a", text, images...),
		result(foreignID, ""),
		reply("responses",
			wire.Part{Item: json.RawMessage(`{"type": "reasoning", "encrypted_content": "<e>"}`)},
			wire.Part{Text: "Paying", Members: fields(`{"id": "msg_1"}`)},
			wire.Part{Text: " now", Members: fields(`{"phase": "commentary"}`)},
			wire.Part{Call: call("b"), Members: fields(`{"id": "fc_1"}`)}),
		result("b", "", images[0]),
		{Role: agent.RoleAssistant},
		user(""),
		reply("anthropic", wire.Part{Item: json.RawMessage(`{"type": "thinking", "thinking": "<t>", "signature": "s"}`)}, wire.Part{Call: call("c")}),
		result("c", "ok"),
		{Role: agent.RoleAssistant, Content: text},
		{Role: agent.RoleUser, Images: images[:1]},
	}
}

func describeRequest(r *http.Request) string {
	var out strings.Builder
	fmt.Fprintln(&out, r.Method, r.RequestURI)
	for _, name := range []string{"Accept", "Content-Type", "Content-Length", "Authorization", "X-Api-Key", "Anthropic-Version"} {
		for _, value := range r.Header[name] {
			fmt.Fprintf(&out, "%s: %s\n", name, value)
		}
	}
	_, _ = io.Copy(&out, r.Body) // a cut body fails the comparison
	return out.String() + "\n"
}

// The files were recorded with the providers' official Go clients, from the same conversations.
// Only U+FFFD was changed afterwards, from an escape to the character itself, which is how encoding/json writes it.
func TestRequestBytesAreStable(t *testing.T) {
	t.Parallel()
	tools := []agent.Function{
		{Name: "pay", Description: "Pay <now>", Parameters: json.RawMessage(`{"required": ["z"], "properties": {"z": {"description": "a > b"}, "a": {}}}`)},
		{Name: "bare"},
	}
	greeting := []agent.Message{user("Hello")}
	eachAPI(t, func(t *testing.T, api string) {
		t.Helper()
		var got strings.Builder
		received := make(chan string, 1)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			received <- describeRequest(r)
			w.WriteHeader(http.StatusBadRequest)
		}))
		defer server.Close()
		for _, tt := range []struct {
			params string
			req    agent.Request
		}{
			{`{}`, agent.Request{Messages: everyKindOfMessage(), Tools: tools}},
			{`{"max_tokens": 10, "tool_choice": "auto"}`, agent.Request{Messages: greeting}},
			{`{"a.b": {"z": "<", "n": 1.50}}`, agent.Request{Messages: greeting, Tools: tools[1:]}},
			{`{"store": true, "stream_options": null, "include": null, "cache_control": null}`, agent.Request{Messages: greeting, Tools: tools[1:]}},
		} {
			model := newModel(t, api, openai.Config{BaseURL: server.URL + "/v1/?a=b", Params: fields(tt.params), APIKeyFile: secretFile(t, "key")})
			if _, err := model.Complete(t.Context(), tt.req); len(received) != 1 {
				t.Fatalf("%s was not sent: %v", tt.params, err)
			}
			got.WriteString(<-received)
		}
		file := "testdata/" + strings.ReplaceAll(api, " ", "_") + ".golden"
		if *update {
			if err := os.WriteFile(file, []byte(got.String()), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if diff := cmp.Diff(string(want), got.String()); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got)\n%s", file, err, diff)
		}
	})
}
