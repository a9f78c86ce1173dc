//go:build release

package mcp_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

func TestDescribeToolReportsWhatTheServerLists(t *testing.T) {
	t.Parallel()
	server, dir := filepath.Join(install(t), "mcp-server-filesystem"), t.TempDir()
	entry := func(name, command, remote string) tools.Tool {
		return tools.Tool{Name: name, Slots: 1, Capabilities: tools.DescribeCapabilities(), Adapter: tool(t, func(c *mcptool.Config) {
			c.Server.Command, c.Server.Args, c.Tool, c.OperationID = command, []string{dir}, remote, "content"
		})}
	}
	registry, err := tools.NewRegistry(
		entry("write", server, "write_file"), entry("missing", server, "no_such_tool"), entry("down", "/bin/false", "write_file"))
	if err != nil {
		t.Fatal(err)
	}
	describe, _ := registry.WithDescribeTool().Get(protocol.DescribeTool)

	o := call(t, describe.Adapter, `{"tool":"write"}`)
	expect(t, o, tools.Succeeded)
	var got struct {
		Description string
		Schema      struct {
			Properties map[string]json.RawMessage
			Required   []string
		} `json:"input_schema"`
	}
	// The adapter fills in "content", so the model must not be asked for it.
	if err := json.Unmarshal(o.Result, &got); err != nil || got.Description == "" ||
		len(got.Schema.Properties) != 1 || !slices.Equal(got.Schema.Required, []string{"path"}) {
		t.Errorf("%s, %v", o.Result, err)
	}
	expect(t, call(t, describe.Adapter, `{"tool":"missing"}`), tools.Rejected)
	expect(t, call(t, describe.Adapter, `{"tool":"down"}`), tools.Unknown)
	expect(t, call(t, describe.Adapter, `{"tool":"of-another-dispatcher"}`), tools.Unknown)
}
