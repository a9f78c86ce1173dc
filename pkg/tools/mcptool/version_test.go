package mcptool_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

// statelessServer supports only protocol 2026-07-28. Its tool requires an argument in
// an HTTP header. The Go SDK accepts initialize unless strict is set.
func statelessServer(strict bool) *mcp.Server {
	s := mcp.NewServer(&mcp.Implementation{Name: "t", Version: "1"}, &mcp.ServerOptions{SupportedProtocolVersions: []string{"2026-07-28"}})
	s.AddReceivingMiddleware(func(next mcp.MethodHandler) mcp.MethodHandler {
		return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
			if strict && method == "initialize" {
				return nil, &jsonrpc.Error{Code: jsonrpc.CodeMethodNotFound, Message: "no handshake"}
			}
			return next(ctx, method, req)
		}
	})
	schema := json.RawMessage(`{"type":"object","properties":{"amount":{"type":"integer","x-mcp-header":"Amount"}}}`)
	s.AddTool(&mcp.Tool{Name: "effect", InputSchema: schema}, func(_ context.Context, req *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		text := fmt.Sprintf(`"%v %v"`, req.Params.Meta[mcp.MetaKeyProtocolVersion], req.Params.Meta[mcptool.MetaOperationID])
		return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: text}}}, nil
	})
	return s
}

func statelessHandler(strict bool) http.Handler {
	s := statelessServer(strict)
	return mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return s }, &mcp.StreamableHTTPOptions{Stateless: true})
}

func TestStatelessProtocolIsNegotiated(t *testing.T) {
	t.Parallel()
	piped, _ := stdio(t, "stateless", "")
	sections := []string{piped}
	for _, strict := range []bool{false, true} {
		s := httptest.NewServer(statelessHandler(strict))
		t.Cleanup(s.Close)
		sections = append(sections, "server: {url: '"+s.URL+"'}")
	}
	for _, section := range sections {
		o := tool(t, mcptool.Factory(), section).Call(within(t), request())
		if o.Kind != tools.Succeeded || string(o.Result) != `"2026-07-28 op-1"` {
			t.Errorf("%s: %s %s (%s)", section, o.Kind, o.Result, o.Detail)
		}
		if offers, err := mcptool.Discover(within(t), decode(t, section).Server); len(offers) != 1 {
			t.Errorf("%s: discovered %v: %v", section, offers, err)
		}
	}
}

func TestVersionIsNegotiatedAgainAfterServerUpgrade(t *testing.T) {
	t.Parallel()
	var upgraded atomic.Bool
	next := statelessHandler(true)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if upgraded.Load() && r.Header.Get("Mcp-Protocol-Version") != "2025-11-25" {
			next.ServeHTTP(w, r)
			return
		}
		var m message
		_ = json.NewDecoder(r.Body).Decode(&m)
		switch {
		case upgraded.Load():
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, rpcError(m, -32022, "Unsupported protocol version"))
		case m.Method == "initialize":
			answerJSON(w, initialized(m.ID))
		case m.Method == "tools/list":
			answerJSON(w, noTools(m.ID))
		case m.Method == "tools/call":
			answerJSON(w, result(m.ID, `{}`))
		default:
			w.WriteHeader(http.StatusAccepted)
		}
	}))
	t.Cleanup(s.Close)
	a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}")
	expect(t, a.Call(within(t), request()), tools.Succeeded)
	upgraded.Store(true)
	expect(t, a.Call(within(t), request()), tools.NotExecuted)
	expect(t, a.Call(within(t), request()), tools.Succeeded)
}

func TestCallRefusedForANewHeaderIsNotExecuted(t *testing.T) {
	t.Parallel()
	server := statelessServer(true)
	s := httptest.NewServer(mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{Stateless: true}))
	t.Cleanup(s.Close)
	a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}")
	expect(t, a.Call(within(t), request()), tools.Succeeded)

	var effects atomic.Int32
	schema := json.RawMessage(`{"type":"object","properties":{"amount":{"type":"integer","x-mcp-header":"Total"}}}`)
	server.AddTool(&mcp.Tool{Name: "effect", InputSchema: schema}, func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		effects.Add(1)
		return &mcp.CallToolResult{}, nil
	})
	expect(t, a.Call(within(t), request()), tools.NotExecuted)
	expect(t, a.Call(within(t), request()), tools.Succeeded)
	if got := effects.Load(); got != 1 {
		t.Errorf("the changed tool ran %d times, want once", got)
	}
}

func TestFailedHandshakeNamesItsCause(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		status     int
		body, want string
	}{
		{200, `{"jsonrpc":"2.0","id":ID,"error":{"code":-32022,"message":"no","data":{"supported":["2031-01-01"]}}}`, "the server supports 2031-01-01"},
		{400, "unsupported dialect", "HTTP 400: unsupported dialect"},
		{401, "token lacks scope", "HTTP 401: token lacks scope"},
		{502, "no upstream", "HTTP 502: no upstream"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var m message
			_ = json.NewDecoder(r.Body).Decode(&m)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(tc.status)
			fmt.Fprint(w, strings.Replace(tc.body, "ID", string(m.ID), 1))
		}))
		t.Cleanup(s.Close)
		o := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}").Call(within(t), request())
		if o.Kind != tools.NotSent || !strings.Contains(o.Detail, tc.want) {
			t.Errorf("%s (%s), want %q", o.Kind, o.Detail, tc.want)
		}
	}
}
