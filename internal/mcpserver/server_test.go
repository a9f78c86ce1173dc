package mcpserver_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/mcpserver"
)

type bearer struct {
	token string
	next  http.RoundTripper
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.next.RoundTrip(r)
}

// connect returns a client of the current protocol.
func (s *scene) connect(token string) *mcp.ClientSession {
	s.t.Helper()
	transport := &mcp.StreamableClientTransport{Endpoint: s.server.URL, HTTPClient: &http.Client{Transport: bearer{token, s.server.Client().Transport}}}
	session := must(mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(s.t.Context(), transport, nil))(s.t)
	s.t.Cleanup(func() { _ = session.Close() })
	if version := session.InitializeResult().ProtocolVersion; version < "2026-07-28" {
		s.t.Fatalf("the protocol is %s", version)
	}
	return session
}

func TestTokenSeesOnlyTheExposedToolsOfItsScope(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, nil)
	for token, want := range map[string]string{
		"acme":   "again brief card down leasehold_cancel leasehold_wait lookup pay_refund switch topup wire",
		"reader": "leasehold_cancel leasehold_wait lookup",
		"orders": "leasehold_cancel leasehold_wait",
	} {
		var names []string
		for _, tool := range must(s.connect(token).ListTools(t.Context(), nil))(t).Tools {
			names = append(names, tool.Name)
			schema, _ := json.Marshal(tool.InputSchema)
			if strings.Contains(string(schema), "repeat_after") != (tool.Name == "again" || tool.Name == "pay_refund") ||
				tool.Name == "pay_refund" && (tool.Description != "Refund a charge." || !strings.Contains(string(schema), `"amount":{"type":"integer"}`)) {
				t.Errorf("%s: %s %s", tool.Name, tool.Description, schema)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s sees %s", token, got)
		}
	}
	for _, tool := range []string{"pay_refund", "pay.refund", "internal"} {
		if r := s.callAs("reader", tool, refund); !strings.Contains(r.text, "unknown tool") {
			t.Errorf("%s: %s", tool, r.text)
		}
	}
	s.expectLedger(0)
}

func TestCallerSeesNothingOfAnotherTenantOrTool(t *testing.T) {
	t.Parallel()
	s := setup(t)
	r := s.until(s.call("wire", refund), "awaiting_approval")
	absent := s.expect(s.call("leasehold_wait", `{"call":"mcp-call/none"}`), "invalid", "no such call")
	for _, token := range []string{"globex", "both?tenant=globex", "reader"} {
		for _, tool := range []string{"leasehold_wait", "leasehold_cancel"} {
			if got := s.callAs(token, tool, r.id()); got.text != absent.text {
				t.Errorf("%s, %s: %s", token, tool, got.text)
			}
		}
	}
	for _, token := range []string{"globex?tenant=acme", "both"} {
		s.expect(s.callAs(token, "wire", refund), "forbidden", "tenant")
		s.expect(s.callAs(token, "leasehold_cancel", r.id()), "forbidden", "tenant")
	}
	s.expect(s.callAs("orders", "leasehold_wait", r.id()), "invalid", "no such call")
	s.expect(s.callAs("both?tenant=acme", "wire", refund), "awaiting_approval", r.Call)
	if other := s.callAs("globex", "wire", refund); other.Call == r.Call || other.Call == "" {
		t.Errorf("another tenant got %s", other.text)
	}
	s.expectLedger(2)
}

func TestRequestsAreRefusedBeforeTheyReachATool(t *testing.T) {
	t.Parallel()
	s, readOnly := setupIdle(t, nil), setupIdle(t, func(o *mcpserver.Options) { o.ReadOnly = true })
	const call = `{"name":"lookup","arguments":{}}`
	for name, tt := range map[string]struct {
		scene         *scene
		token, params string
		header        []string
		want          int
	}{
		"unknown token": {s, "other", call, nil, http.StatusUnauthorized},
		"viewer":        {s, "viewer", call, nil, http.StatusForbidden},
		"operator":      {s, "operator", call, nil, http.StatusForbidden},
		"other origin":  {s, "acme", call, []string{"Origin", "https://example.com"}, http.StatusForbidden},
		"too large":     {s, "acme", `{"name":"lookup","arguments":{"a":"` + strings.Repeat("x", 1<<20) + `"}}`, nil, http.StatusRequestEntityTooLarge},
		"read-only":     {readOnly, "acme", call, nil, http.StatusForbidden},
	} {
		if status, body := tt.scene.post(tt.token, "tools/call", tt.params, tt.header...); status != tt.want {
			t.Errorf("%s: %d %.200s", name, status, body)
		}
		tt.scene.expectLedger(0)
	}
}

func TestInvalidArgumentsNameTheField(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, nil)
	for arguments, want := range map[string]string{
		`{"charge":"a","amount":"all"}`:   "/amount",
		`{"charge":"a","ammount":1}`:      "ammount",
		`{"amount":1}`:                    "/charge",
		`null`:                            "/charge",
		`{"charge":""}`:                   "/charge",
		`{"charge":"a","charge":"b"}`:     "charge",
		`{"charge":"\u0000"}`:             "charge",
		`{"charge":"a","repeat_after":1}`: "repeat_after",
		`["a"]`:                           "must be an object",
	} {
		s.expect(s.call("pay_refund", arguments), "invalid", want)
	}
	for _, arguments := range []string{`{}`, `{"call":1}`, `{"call":"a/b/c/1"}`} {
		s.expect(s.call("leasehold_wait", arguments), "invalid", "call: ")
	}
	s.expectLedger(0)
}

func TestEachTokenHasItsOwnRateLimit(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, func(o *mcpserver.Options) { o.Rate = 1 })
	for range 5 {
		s.expect(s.call("leasehold_wait", `{}`), "invalid")
	}
	s.Until("the limit", func() bool { return s.call("leasehold_wait", `{}`).Status == "rate_limited" })
	s.expect(s.callAs("globex", "leasehold_wait", `{}`), "invalid")
}

func TestDisconnectEndsOnlyTheWait(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, func(o *mcpserver.Options) { o.Wait = 25 * time.Second })
	session := s.connect("acme")
	ctx, disconnect := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := session.CallTool(ctx, &mcp.CallToolParams{Name: "pay_refund", Arguments: json.RawMessage(refund)})
		ended <- err
	}()
	s.Until("the task", func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.agent_tasks`) == "1" })
	disconnect()
	<-ended
	s.startWorker()
	s.startDispatcher()
	s.untilEnded()
	s.expectLedger(1, refund)
}

func TestOutageSaysThatARetryIsSafe(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, nil)
	s.Operator.Close()
	s.expect(s.call("pay_refund", refund), "unavailable", "same arguments")
}
