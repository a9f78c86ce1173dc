package mcptool_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

const upstreamTimeout = `{"isError":true,"content":[{"type":"text","text":"upstream timed out"}]}`

func rawResult(m message, value string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":%s}`, m.ID, value)
}

func sessionNotFound(w http.ResponseWriter, status int) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprint(w, `{"jsonrpc":"2.0","id":"server-error","error":{"code":-32600,"message":"Session not found"}}`)
}

func TestResultNeedsEvidenceOnBothTransports(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, config, result string
		want                 tools.Kind
	}{
		{"error", "", upstreamTimeout, tools.Unknown},
		{"error of a read-only tool", "capabilities: {read_only: true}", upstreamTimeout, tools.Rejected},
		{"error_means", "error_means: rejected", `{"isError":true}`, tools.Rejected},
		{"text rule", "errors: [{contains: [upstream], means: not_executed}]", upstreamTimeout, tools.NotExecuted},
		{"unmatched rule", "errors: [{contains: [declined], means: rejected}]", upstreamTimeout, tools.Unknown},
		{"pointer rule", "errors: [{pointer: /c, in: [x], means: rejected}]", `{"isError":true,"structuredContent":{"c":"x"}}`, tools.Rejected},
		{"null", "", `null`, tools.Unknown},
		{"empty object", "", `{}`, tools.Unknown},
		{"duplicate key", "", `{"content":[],"isError":true,"isError":false}`, tools.Unknown},
		{"unrecognised result type", "", `{"resultType":"task","content":[]}`, tools.Unknown},
		{"error of an unrecognised type", "error_means: rejected", `{"resultType":"task","isError":true}`, tools.Unknown},
		{"rule for protocol errors", "errors: [{codes: [-32602], means: rejected}]", upstreamTimeout, tools.Unknown},
		{"complete", "", `{"resultType":"complete","content":[]}`, tools.Succeeded},
		{"empty content", "", `{"content":[]}`, tools.Succeeded},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) { answerJSON(w, rawResult(m, tc.result)) })
			for _, piped := range []bool{false, true} {
				made := (&remote{url: s.URL, piped: piped}).tool(t, tc.config)
				expect(t, made.Adapter.Call(within(t), request()), tc.want)
			}
		})
	}
}

// invalidResult is what the TypeScript SDK reports after a handler has returned.
const invalidResult = "MCP error -32602: Invalid tools/call result: content"

func TestProtocolErrorIsRejectionOnlyIfItPrecedesTheHandler(t *testing.T) {
	t.Parallel()
	const rule = "errors: [{codes: [-32602], contains: [amount], means: rejected}]"
	for _, tc := range []struct {
		name, config string
		code         int
		text         string
		attempt      int
		want         tools.Kind
	}{
		{"invalid result", "", -32602, invalidResult, 1, tools.Unknown},
		{"invalid result despite error_means", "error_means: rejected", -32602, invalidResult, 1, tools.Unknown},
		{"invalid result of a read", "capabilities: {read_only: true}", -32602, invalidResult, 2, tools.Rejected},
		{"internal error of a read", "capabilities: {read_only: true}", -32603, "no", 1, tools.Unknown},
		{"relayed method not found", "", -32601, "Method not found", 1, tools.Unknown},
		{"missing capability", "", -32021, "elicitation", 1, tools.Unknown},
		{"Go SDK", "", -32602, `unknown tool "effect"`, 1, tools.Rejected},
		{"TypeScript SDK", "", -32602, "MCP error -32602: Tool effect not found", 1, tools.Rejected},
		{"specification", "", -32602, "Unknown tool: effect", 1, tools.Rejected},
		{"another tool", "", -32602, "Unknown tool: effects", 1, tools.Unknown},
		{"tool removed before a resend", "", -32602, "Unknown tool: effect", 2, tools.Unknown},
		{"rule", rule, -32602, "bad amount", 1, tools.Rejected},
		{"rule with another text", rule, -32602, invalidResult, 1, tools.Unknown},
		{"rule with another code", rule, -32603, "bad amount", 1, tools.Unknown},
		{"rule for results", "errors: [{contains: [amount], means: rejected}]", -32602, "bad amount", 1, tools.Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
				answerJSON(w, rpcError(m, tc.code, tc.text))
			})
			req := request()
			req.Attempt = tc.attempt
			expect(t, (&remote{url: s.URL}).tool(t, tc.config).Adapter.Call(within(t), req), tc.want)
		})
	}
}

func TestProseDoesNotConfirmQuery(t *testing.T) {
	t.Parallel()
	s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
		answerJSON(w, rawResult(m, `{"content":[{"type":"text","text":"No such issue."}]}`))
	})
	a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}\nquery: {tool: find}\ncapabilities: {class: operation_query}")
	expect(t, a.(tools.Querier).Query(within(t), request()), tools.Unknown)
}

func TestAbsenceNeedsPresentCompleteList(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]tools.Kind{
		`{"items":[]}`: tools.Absent, `{"ok":false}`: tools.Unknown, `{"items":[],"nextCursor":"a"}`: tools.Unknown,
	} {
		s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) { answerJSON(w, result(m.ID, body)) })
		a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}\nquery: {tool: find, found: /items/0}\ncapabilities: {class: operation_query}")
		expect(t, a.(tools.Querier).Query(within(t), request()), want)
	}
}

func TestExpiredSessionWithErrorBodyIsReinitialised(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]tools.Kind{404: tools.NotExecuted, 400: tools.Unknown} {
		s := serve(t, func(_ int, m message, w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Mcp-Session-Id") == "s1" {
				sessionNotFound(w, status)
				return
			}
			answerJSON(w, result(m.ID, `{}`))
		})
		a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}")
		expect(t, a.Call(within(t), request()), want)
		expect(t, a.Call(within(t), request()), tools.Succeeded)
	}
}

func TestInvalidErrorRulesAreRefused(t *testing.T) {
	t.Parallel()
	for _, section := range []string{"error_means: succeeded", "errors: [{means: rejected}]", "errors: [{pointer: x, means: rejected}]", "errors: [{pointer: /x}]"} {
		if _, err := mcptool.Factory().Describe(decode(t, "server: {command: x}\n"+section)); err == nil {
			t.Errorf("accepted %s", section)
		}
	}
}

func TestResultTextAcceptsBOM(t *testing.T) {
	t.Parallel()
	s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
		answerJSON(w, rawResult(m, `{"content":[{"type":"text","text":"\ufeff{\"id\":4}"}]}`))
	})
	if o := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}").Call(within(t), request()); string(o.Result) != `{"id":4}` {
		t.Errorf("result %s", o.Result)
	}
}

func TestOversizedResponseNamesMaxAnswer(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{"json", "events", "stdio"} {
		s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
			body := result(m.ID, `{"text":"`+strings.Repeat("x", 4<<20)+`"}`)
			if transport != "events" {
				answerJSON(w, body)
				return
			}
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprintf(w, "data: %s\n\n", body)
		})
		o := (&remote{url: s.URL, piped: transport == "stdio"}).tool(t, "").Adapter.Call(within(t), request())
		if o.Kind != tools.Unknown || !strings.Contains(o.Detail, "max_answer") {
			t.Errorf("%s: %s, %s", transport, o.Kind, o.Detail)
		}
	}
}

func TestRedactedNumberLeavesValidJSON(t *testing.T) {
	t.Parallel()
	s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
		answerJSON(w, result(m.ID, `{"pin":482913}`))
	})
	header := "{name: X-Pin, value_file: " + wiretest.File(t, "pin", []byte("482913")) + "}"
	o := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"', headers: ["+header+"]}").Call(within(t), request())
	for _, doc := range []json.RawMessage{o.Result, o.Answer} {
		if !json.Valid(doc) || strings.Contains(string(doc), `:482913}`) {
			t.Errorf("stored %q", doc)
		}
	}
}

func TestBriefEvidenceOmitsResponseThatEqualsResult(t *testing.T) {
	t.Parallel()
	s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
		answerJSON(w, rawResult(m, `{"content":[],"structuredContent":{"id":"T-1"}}`))
	})
	for _, tc := range []struct {
		config               string
		brief, keepsResponse bool
	}{{"", true, false}, {"result: /id", true, true}, {"", false, true}} {
		req := request()
		req.BriefEvidence = tc.brief
		o := (&remote{url: s.URL}).tool(t, tc.config).Adapter.Call(within(t), req)
		expect(t, o, tools.Succeeded)
		has := func(text string) bool { return strings.Contains(string(o.Answer), text) }
		if has("T-1") != tc.keepsResponse || has(`"began"`) == tc.brief || has(`"written"`) == tc.brief || !has(s.URL) {
			t.Errorf("%+v: evidence %s", tc, o.Answer)
		}
	}
}

func TestWorkInProgressUnderADeterministicIDIsAnAcceptedJob(t *testing.T) {
	t.Parallel()
	s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
		answerJSON(w, rawResult(m, `{"isError":true,"content":[{"type":"text","text":"running"}]}`))
	})
	made := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}\noperation_id_argument: id\nerrors: [{contains: [running], means: in_progress}]\n"+
		"query: {tool: find, found: /id}\ncapabilities: {class: deterministic_id}")
	if o := made.Call(within(t), request()); o.Kind != tools.InProgress || !o.Accepted {
		t.Errorf("%s (%s), accepted: %t", o.Kind, o.Detail, o.Accepted)
	}
}
