//go:build release

package mcpendpoint_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/npmtest"
	"github.com/leasehold/leasehold/test/lab"
)

// The entry fs.* has the documented rules. The others have none.
const filesystemSettings = `tools:
  - name: fs.*
    kind: mcp
    config: {server: &server {command: %q, args: [%q]}, capabilities: {once_within: 1h}}
    overrides:
      edit_file: {expose: true, config: {errors: &rules %s}}
      write_file: {expose: true, config: {errors: *rules}}
      read_media_file: {expose: true}
  - {name: edit, kind: mcp, expose: true, config: &edit {server: *server, tool: edit_file, capabilities: {once_within: 1h}}}
  - {name: private, kind: mcp, expose: true, config: *edit, data: {request: {/edits: omit-from-logs}}}
`

func TestFilesystemServerBehindTheEndpoint(t *testing.T) {
	t.Parallel()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	image := strings.Repeat("picture", 40_000)
	check(t, os.WriteFile(dir+"/a.png", []byte(image), 0o600))
	_, rules, _ := strings.Cut(doctest.Read(t, "../../../docs/reference/tools/mcp.md"), "errors: &unchanged ")
	rules, _, _ = strings.Cut(rules, "\n")
	server := filepath.Join(npmtest.Install(t, "@modelcontextprotocol/server-filesystem@2026.8.31"), ".bin", "mcp-server-filesystem")
	_, _, endpoint := startDev(t, fmt.Sprintf(filesystemSettings, server, dir, rules), "--set", "console.mcp_wait=1s")
	session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(t.Context(), &mcp.StreamableClientTransport{Endpoint: endpoint}, nil)
	check(t, err)
	defer session.Close()
	if session.InitializeResult().ServerInfo.Version == "" {
		t.Error("the server has no version")
	}
	expect := func(tool, request, status, part string) (r reply, media []mcp.Content) {
		t.Helper()
		params := &mcp.CallToolParams{Name: tool, Arguments: json.RawMessage(strings.ReplaceAll(request, "DIR", dir))}
		lab.Until(t, tool+" has an outcome", func() bool {
			result, err := session.CallTool(t.Context(), params)
			check(t, err)
			r, media = parseReply(result.Content[0].(*mcp.TextContent).Text), result.Content[1:]
			if r.Call != "" {
				params = &mcp.CallToolParams{Name: "leasehold_wait", Arguments: arguments{Call: r.Call}}
			}
			return !r.isTransient()
		})
		if r.Status != status || !strings.Contains(r.shown, part) {
			t.Errorf("%s: %.600s\nwant %s with %q", tool, r.shown, status, part)
		}
		return r, media
	}

	const write = `{"path":"DIR/new/a","content":"x"}`
	expect("fs_write_file", write, "failed", "ENOENT")
	check(t, os.Mkdir(dir+"/new", 0o700))
	expect("fs_write_file", write, "succeeded", "")

	const edit, noMatch = `{"path":"DIR/new/a","edits":[{"oldText":"%s","newText":""}]}`, "Could not find exact match"
	expect("fs_edit_file", fmt.Sprintf(edit, "absent"), "failed", noMatch)
	if r, _ := expect("private", fmt.Sprintf(edit, "confidential"), "unknown", ""); strings.Contains(r.shown, "tool_error") {
		t.Errorf("a tool with a data policy shows %s", r.shown)
	}
	expect("edit", fmt.Sprintf(edit, "absent"), "unknown", `"tool_error":"`+noMatch)
	var runs string
	lab.Until(t, "both calls need a review", func() bool {
		runs = string(fetch(t, "GET", strings.TrimSuffix(endpoint, "/mcp")+"/api/v1/runs", "", ""))
		return strings.Contains(runs, "edit needs manual review") && strings.Contains(runs, "private needs manual review")
	})
	if !strings.Contains(runs, "the tool reports an error: "+noMatch) || strings.Contains(runs, "confidential") {
		t.Errorf("an operator sees %s", runs)
	}

	if _, media := expect("fs_read_media_file", `{"path":"DIR/a.png"}`, "succeeded", "attachment 1"); len(media) != 1 || string(media[0].(*mcp.ImageContent).Data) != image {
		t.Errorf("%d attachments, want the whole image", len(media))
	}
}
