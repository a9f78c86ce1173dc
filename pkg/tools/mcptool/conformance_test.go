//go:build ci

package mcptool_test

import (
	"flag"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// conformances returns a suite for each transport, with and without a query.
func conformances() map[string]toolstest.Suite {
	const canBeAsked = "query: {tool: find, arguments: {op: '${operation_id}'}, found: /item}\n" +
		"list: {tool: all, arguments: {from: '${since_unix}'}, page_argument: after, items: /items, operation_id: /op, remote_id: /id, next: {token: /next}}\n"
	out := map[string]toolstest.Suite{}
	for _, transport := range []string{"stdio", "http"} {
		for name, section := range map[string]string{
			"none":            "capabilities: {class: none}\n",
			"operation_query": canBeAsked + "capabilities: {class: operation_query, settle: 5s}\n",
			"operation_query, absence is proof": canBeAsked +
				"capabilities: {class: operation_query, settle: 5s, absence_is_proof: true}\n",
			"read only": "capabilities: {class: none, read_only: true}\n",
		} {
			out[transport+", "+name] = toolstest.Suite{Evidence: true, Optional: toolstest.OptionalFaults(), Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
				remote := newRemote(t, transport == "stdio")
				return remote, remote.tool(t, section)
			}}
		}
	}
	return out
}

func TestConformanceOverBothTransports(t *testing.T) {
	t.Parallel()
	for name, suite := range conformances() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := toolstest.Run(t, suite)
			toolstest.Golden(t, m, "testdata/conformance/"+fileOf(name)+".txt", name, *update)
			for _, row := range m {
				if row.Scenario == string(toolstest.DropAfterCommit) && !row.Applies {
					t.Error("no answer was ever lost")
				}
			}
		})
	}
}

var update = flag.Bool("update", false, "write what the tools came to into testdata/conformance")

func fileOf(name string) string { return strings.NewReplacer(", ", "_", " ", "_").Replace(name) }

func newRemote(t testing.TB, piped bool) *remote {
	t.Helper()
	r := &remote{piped: piped, over: make(chan struct{}), seen: map[string]*effect{}}
	s := httptest.NewServer(r)
	r.url = s.URL
	t.Cleanup(func() { close(r.over); s.Close() })
	return r
}
