package mcpserver_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

func imageOf(size int) string {
	return fmt.Sprintf(`{"type":"image","mimeType":"image/png","data":%q}`, base64.StdEncoding.EncodeToString(make([]byte, size)))
}

func TestMediaFollowsTheReplyUnlessAPolicyHidesIt(t *testing.T) {
	t.Parallel()
	withPolicy := strings.Replace(settings, "name: lookup,", "name: lookup, data: {result: {/omitted: omit-from-logs, /encrypted/data: encrypt}},", 1)
	s := setupWith(t, withPolicy, allowForRaceDetector)
	s.startWorker()
	s.startDispatcher()
	longText := `{"type":"resource","resource":{"uri":"a:b","text":"` + strings.Repeat("x", 100_001) + `"}}`
	for name, tt := range map[string]struct {
		member, value string
		blocks        int
		inText        string
	}{
		"large":      {"a", imageOf(300_000), 1, `"result":{"a":"[image, attachment 1]"}`},
		"small":      {"a", imageOf(30), 1, `"result":{"a":"[image, attachment 1]"}`},
		"too many":   {"a", "[" + strings.Repeat(imageOf(3)+",", 11) + "0]", 10, `10]","[image, not shown]"`},
		"not base64": {"a", `{"type":"image","mimeType":"image/png","data":"?"}`, 0, `"?"`},
		"long text":  {"a", longText, 0, "shortened from"},
		"omitted":    {"omitted", imageOf(30), 0, "$masked"},
		"encrypted":  {"encrypted", imageOf(30), 0, "$masked"},
	} {
		var r reply
		session := s.connect("acme")
		params := &mcp.CallToolParams{Name: "lookup", Arguments: json.RawMessage(fmt.Sprintf(`{%q:%s}`, tt.member, tt.value))}
		var content []mcp.Content
		s.Until(name+" to succeed", func() bool {
			content = must(session.CallTool(t.Context(), params))(t).Content
			s.check(json.Unmarshal([]byte(content[0].(*mcp.TextContent).Text), &r))
			if r.Call != "" {
				params = &mcp.CallToolParams{Name: "leasehold_wait", Arguments: json.RawMessage(r.id())}
			}
			return r.Status == "succeeded"
		})
		if text := content[0].(*mcp.TextContent).Text; len(content) != 1+tt.blocks || !strings.Contains(text, tt.inText) {
			t.Errorf("%s: %d blocks after %.400s", name, len(content)-1, text)
		}
		for _, block := range content[1:] {
			if got := must(block.MarshalJSON())(t); !strings.Contains(tt.value, string(got)) {
				t.Errorf("%s: the block is %.100s", name, got)
			}
		}
	}
}

func TestLongIDKeepsItsDigitsInResultAndAttachment(t *testing.T) {
	t.Parallel()
	const id = "1800000000000000123"
	s := setupIdle(t, nil)
	r := s.call("lookup", `{"id":`+id+`,"a":{"type":"resource","resource":{"uri":"a:b","text":"x","_meta":{"id":`+id+`}}}}`)
	s.startWorker()
	s.startDispatcher()
	s.untilEnded()
	if _, body := s.post("acme", "tools/call", `{"name":"leasehold_wait","arguments":`+r.id()+`}`); strings.Count(body, id) != 2 {
		t.Errorf("the response is %s", body)
	}
}

func TestCallKeepsItsCallersTraceContext(t *testing.T) {
	t.Parallel()
	const a, b = "00-0af7651916cd43dd8448eb211c80319c-aaaaaaaaaaaaaaaa-01", "00-0af7651916cd43dd8448eb211c80319c-bbbbbbbbbbbbbbbb-01"
	s := setupIdle(t, nil)
	for name, tt := range map[string]struct{ meta, header, want string }{
		"both":    {a, b, a},
		"header":  {"", b, b},
		"invalid": {"x", "y", ""},
	} {
		s.post("acme", "tools/call", fmt.Sprintf(`{"name":"wire","arguments":{"charge":%q},"_meta":{"traceparent":%q}}`, name, tt.meta), "Traceparent", tt.header)
		r := s.expect(s.call("wire", fmt.Sprintf(`{"charge":%q}`, name)), "pending", `"replayed":true`)
		if got := s.Text(`SELECT coalesce(traceparent, '') FROM leasehold.agent_tasks WHERE task_id = $1`, r.Call); got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

func TestListKeepsTheOrderOfPropertiesAndIsPrivate(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, nil)
	if _, list := s.post("acme", "tools/list", "{}"); !strings.Contains(list, `{"charge":{"type":"string"},"amount":{"type":"integer"},"repeat_after":`) {
		t.Errorf("the list is %s", list)
	}
	if scope := must(s.connect("acme").ListTools(t.Context(), nil))(t).CacheScope; scope != "private" {
		t.Errorf("the cache scope is %s", scope)
	}
}

func TestMethodsOfUndeclaredFeaturesAreRefused(t *testing.T) {
	t.Parallel()
	s := setupIdle(t, nil)
	for _, method := range []string{"prompts/list", "resources/list"} {
		if _, body := s.post("acme", method, "{}"); !strings.Contains(body, "-32601") {
			t.Errorf("%s: %s", method, body)
		}
	}
}
