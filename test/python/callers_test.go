//go:build suite

package python_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func TestPlanAgentAndMCPCallAPythonTool(t *testing.T) {
	t.Parallel()
	request := func(caller string) string { return fmt.Sprintf(`{"task": %q, "name": "parcel"}`, caller) }
	model := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		if r.Turn() == 1 {
			return modeltest.Calls(modeltest.Call("send", request("agent")))
		}
		return modeltest.Reply{Text: r.Last()}
	})
	t.Cleanup(model.Close)
	s := newSite(t, "orders:app", "[]", "[{name: send, expose: true, config: {capabilities: {once_within: 1h}}}]")
	s.config += fmt.Sprintf("models: [{name: main, base_url: %q, model: scripted}]\n", model.BaseURL)
	s.startRoles("worker", "dispatcher", "reconciler")
	s.startServers(s.tools)
	expect := func(caller, result string) {
		t.Helper()
		if effects := s.service.effects(caller); len(effects) != 1 || !strings.Contains(result, "receipt of parcel") {
			t.Errorf("%s has the effects %q, and got %s", caller, effects, result)
		}
	}

	plan := lab.Plan(lab.Step{ID: "send", Tool: "send", Request: json.RawMessage(request("plan"))})
	expect("plan", s.result(s.Submit(store.NewTask{Input: plan})))

	prompt := json.RawMessage(`{"model": "main", "prompt": "Send the parcel", "tools": ["send"]}`)
	expect("agent", s.result(s.Submit(store.NewTask{Workflow: "agent", Input: prompt})))

	mcp := s.startMCP()
	if list := mcp("tools/list", "{}"); !strings.Contains(list, "Send a parcel.") || !strings.Contains(list, `"task"`) {
		t.Errorf("the list lacks the function's docstring or parameters: %s", list)
	} else if strings.Contains(list, "$comment") {
		t.Errorf("the list has the digest of the signature: %s", list)
	}
	var reply string
	s.await("the call of /mcp has ended", func() bool {
		reply = mcp("tools/call", `{"name": "send", "arguments": `+request("mcp")+"}")
		return !strings.Contains(reply, "pending") && !strings.Contains(reply, "unavailable")
	})
	expect("mcp", reply)
}

// startMCP starts a console, and returns a client of its endpoint.
func (s *site) startMCP() func(method, params string) string {
	made := s.Leasehold(nil, "console", "new-token", "caller", "submitter", "--tenants", "default", "--workflows", "plan", "--tools", "send")
	token := strings.TrimSpace(made.Must(s.t))
	file := s.File(s.config + fmt.Sprintf("console: {listen: '127.0.0.1:0', tokens: %q}\n", made.Errors))
	console := s.StartOther("leasehold", "console", "--config", file, "--set", "database.dsn="+s.DB.DSN("operator"))
	url := console.AwaitLog(`http://127\.0\.0\.1:\d+`) + "/mcp"
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: lab.Limit}
	return func(method, params string) string {
		message := fmt.Sprintf(`{"jsonrpc": "2.0", "id": 1, "method": %q, "params": %s}`, method, params)
		req, err := http.NewRequestWithContext(s.Ctx, http.MethodPost, url, strings.NewReader(message))
		s.must(err)
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Accept", "application/json, text/event-stream")
		resp, err := client.Do(req)
		s.must(err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		s.must(err)
		return string(body)
	}
}
