package config

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools"
)

// serveProjects starts an MCP server that checks no request. It returns the URL and the count of calls.
func serveProjects(t *testing.T) (string, *atomic.Int64) {
	t.Helper()
	var calls atomic.Int64
	server := mcp.NewServer(&mcp.Implementation{Name: "projects", Version: "1"}, nil)
	for _, name := range []string{"get_project", "create_project", "delete_project"} {
		server.AddTool(&mcp.Tool{
			Name: name, Annotations: &mcp.ToolAnnotations{ReadOnlyHint: name == "get_project"},
			InputSchema: json.RawMessage(`{"type":"object","properties":{"id":{"type":"integer"},"op":{}},"required":["id"],"additionalProperties":false}`),
		}, func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
			calls.Add(1)
			return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: "done"}}}, nil
		})
	}
	listener := httptest.NewServer(mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, nil))
	t.Cleanup(listener.Close)
	return listener.URL, &calls
}

func TestMCPCallWaitsForAnUnmatchedRuleOrAMisfit(t *testing.T) {
	t.Parallel()
	const (
		whole         = "name: p.*, config: {server: {url: URL}, trust_annotations: true"
		approval      = "{config: {capabilities: {approval: true}}}"
		typo          = whole + "}, overrides: {delete-project: "
		single        = "name: p, config: {server: {url: URL}, tool: delete_project"
		fits, misfits = `{"id":1}`, `{"id":1,"dry_run":true}`

		sent, unmatched, unfit = "succeeded ", "not_sent unmatched_rule", "not_sent misfit"
	)
	for _, c := range []struct{ entry, tool, request, want string }{
		{typo + approval + "}", "p.delete_project", fits, unmatched},
		{typo + "{config: {capabilities: {second_person: true}}}}", "p.delete_project", fits, unmatched},
		{typo + "{config: {capabilities: {once_within: 1h}}}}", "p.delete_project", fits, unmatched},
		{typo + "{data: {request: {/id: omit-from-logs}}}}", "p.delete_project", fits, unmatched},
		{whole + ", exclude: [delete-project]}", "p.delete_project", fits, unmatched},
		{typo + approval + "}", "p.get_project", fits, sent},
		{typo + approval + ", create_project: {description: Creates.}}", "p.create_project", fits, sent},
		{typo + "{description: Deletes.}}", "p.delete_project", fits, sent},
		{whole + ", capabilities: {approval: true}}, overrides: {delete-project: " + approval + "}", "p.delete_project", fits, sent},
		{whole + "}, data: {request: {/id: omit-from-logs}}, overrides: {delete-project: {slots: 1}}", "p.delete_project", fits, sent},
		{whole + ", exclude: [get_project]}, overrides: {delete_project: " + approval + "}", "p.create_project", fits, sent},

		{whole + "}", "p.delete_project", misfits, unfit},
		{whole + "}", "p.get_project", misfits, "rejected misfit"},
		{whole + "}, overrides: {delete_project: {description: Deletes.}}", "p.delete_project", misfits, unfit},
		{whole + "}, overrides: {delete_project: {input_schema: {type: object}}}", "p.delete_project", misfits, sent},
		{single + "}", "p", misfits, unfit},
		{single + "}, input_schema: {type: object}", "p", misfits, sent},
		{single + ", operation_id_argument: op}", "p", fits, sent},
	} {
		t.Run(c.entry+" "+c.tool, func(t *testing.T) {
			t.Parallel()
			url, calls := serveProjects(t)
			_, registry, err := loadServer(t, "tools: [{kind: mcp, "+strings.Replace(c.entry, "URL", "'"+url+"'", 1)+"}]")
			if err != nil {
				t.Fatal(err)
			}
			tool, _ := registry.Get(c.tool)
			o := tool.Adapter.Call(t.Context(), tools.Request{OperationID: "default/r/s/1", Tool: c.tool, Body: []byte(c.request), Attempt: 1})
			if got := fmt.Sprint(o.Kind, " ", o.Ended); got != c.want || (calls.Load() == 1) != (c.want == sent) {
				t.Errorf("%s (%s) after %d calls, want %s", got, o.Detail, calls.Load(), c.want)
			}
			if named := map[string]string{unmatched: "delete-project", unfit: "dry_run"}[c.want]; !strings.Contains(o.Detail, named) {
				t.Errorf("the detail %q lacks %q", o.Detail, named)
			}
		})
	}
}
