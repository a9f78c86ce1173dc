package mcptool_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

// failingServer has tools that count their calls and report an error.
type failingServer struct {
	*mcp.Server

	url   string
	calls atomic.Int64
}

func serveFailing(t *testing.T) *failingServer {
	t.Helper()
	s := &failingServer{Server: mcp.NewServer(&mcp.Implementation{Name: "t", Version: "1"}, nil)}
	s.add("read", true)
	s.add("write", false)
	s.add("wipe", false)
	listener := httptest.NewServer(mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return s.Server }, nil))
	t.Cleanup(listener.Close)
	s.url = listener.URL
	return s
}

func (s *failingServer) add(name string, readOnly bool) {
	s.AddTool(&mcp.Tool{
		Name: name, InputSchema: json.RawMessage(`{"type":"object"}`), Annotations: &mcp.ToolAnnotations{ReadOnlyHint: readOnly, IdempotentHint: true},
	}, func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		s.calls.Add(1)
		return &mcp.CallToolResult{IsError: true, Content: []mcp.Content{&mcp.TextContent{Text: "no such file"}}}, nil
	})
}

func wholeServer(t *testing.T, section string) tools.Adapter {
	t.Helper()
	f, cfg := mcptool.Factory(), decode(t, section)
	if err := f.Pattern(cfg, ""); err != nil {
		t.Fatal(err)
	}
	a, _, err := f.New("fs.*", cfg, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.(io.Closer).Close() })
	return a
}

func TestWholeServerChecksEachCallAgainstItsList(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tool, settings string
		annotated      bool
		want           tools.Kind
		sent           int64
	}{
		"untrusted read":          {tool: "fs.read", want: tools.Unknown, sent: 1},
		"trusted read":            {tool: "fs.read", settings: "trust_annotations: true", annotated: true, want: tools.Rejected, sent: 1},
		"trusted write":           {tool: "fs.write", settings: "trust_annotations: true", want: tools.Unknown, sent: 1},
		"annotation was removed":  {tool: "fs.write", settings: "trust_annotations: true", annotated: true, want: tools.Rejected},
		"trust was removed":       {tool: "fs.read", annotated: true, want: tools.Rejected},
		"excluded":                {tool: "fs.wipe", settings: "exclude: [wipe]", want: tools.Rejected},
		"excluded, in other case": {tool: "fs.Wipe", settings: "exclude: [wipe]", want: tools.Rejected},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, req := serveFailing(t), request()
			req.Tool, req.AnnotatedReadOnly = c.tool, c.annotated
			o := wholeServer(t, "server: {url: "+s.url+"}\n"+c.settings).Call(within(t), req)
			expect(t, o, c.want)
			// This server would reject an unknown name too, but others accept it or report an error.
			if strings.HasPrefix(o.Detail, "not sent") != (c.sent == 0) {
				t.Errorf("the detail is %q", o.Detail)
			}
			if s.calls.Load() != c.sent || (o.ErrorText == "no such file") != (c.want == tools.Unknown) {
				t.Errorf("%d calls, want %d; error text %q", s.calls.Load(), c.sent, o.ErrorText)
			}
		})
	}
}

func TestWholeServerFollowsChangesOfItsList(t *testing.T) {
	t.Parallel()
	s, req := serveFailing(t), request()
	a := wholeServer(t, "server: {url: "+s.url+"}\nexclude: [wipe]")
	req.Tool = "fs.new"
	expect(t, a.Call(within(t), req), tools.Rejected)
	s.add("new", false)
	expect(t, a.Call(within(t), req), tools.Unknown)

	s.RemoveTools("write")
	d, err := a.(tools.Describer).Describe(within(t))
	if _, added := d.Tools["fs.new"]; err != nil || len(d.Tools) != 2 || !added || !d.Tools["fs.read"].ReadOnly || d.Tools["fs.new"].ReadOnly {
		t.Errorf("%+v, %v", d, err)
	}
	// The tenant's session has a list of its own, which an unlisted name refreshes.
	req.Tool = "fs.other"
	expect(t, a.Call(within(t), req), tools.Rejected)
	req.Tool = "fs.write"
	if o := a.Call(within(t), req); o.Kind != tools.Rejected || o.Ended != tools.EndedWithoutRoute || o.Detail != `not sent: the server has no tool "write"` {
		t.Errorf("%s (%s)", o.Kind, o.Detail)
	}
}

func TestWholeServerKeepsImagesBesideStructuredContent(t *testing.T) {
	t.Parallel()
	const image = `{"type":"image","mimeType":"image/png","data":"QUJD"}`
	s, req := serveFailing(t), request()
	s.AddTool(&mcp.Tool{Name: "shot", InputSchema: json.RawMessage(`{"type":"object"}`)}, func(_ context.Context, r *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
		return &mcp.CallToolResult{StructuredContent: r.Params.Arguments, Content: []mcp.Content{
			&mcp.TextContent{Text: "a screenshot"}, &mcp.ImageContent{MIMEType: "image/png", Data: []byte("ABC")},
		}}, nil
	})
	whole, single := wholeServer(t, "server: {url: "+s.url+"}"), tool(t, mcptool.Factory(), "server: {url: "+s.url+"}\ntool: shot")
	for _, c := range []struct {
		adapter          tools.Adapter
		structured, want string
	}{
		{whole, `{"id":1}`, `{"$images":[` + image + `],"id":1}`},
		{whole, `{"data":"QUJD"}`, `{"data":"QUJD"}`},
		{single, `{"id":1}`, `{"id":1}`},
	} {
		req.Tool, req.Body = "fs.shot", json.RawMessage(c.structured)
		if o := c.adapter.Call(within(t), req); o.Kind != tools.Succeeded || string(o.Result) != c.want {
			t.Errorf("%s with %s, want %s", o.Kind, o.Result, c.want)
		}
	}
}
