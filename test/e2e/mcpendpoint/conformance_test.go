//go:build release

package mcpendpoint_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/testutil/npmtest"
)

const suite = "@modelcontextprotocol/conformance@0.1.16"

const addressSchema = `{"$schema":"https://json-schema.org/draft/2020-12/schema","type":"object",
"$defs":{"address":{"$anchor":"addressDef","type":"object","properties":{"street":{"type":"string"},"city":{"type":"string"}}}},
"properties":{"name":{"type":"string"},"address":{"$ref":"#/$defs/address"}},"additionalProperties":false,
"allOf":[{"anyOf":[{"required":["name"]},{"required":["address"]}]}],"if":{"required":["name"]},"then":{"minProperties":1},"else":{"required":["address"]}}`

// startFixture starts an MCP server with the tools that the suite expects, and returns the settings that expose them.
func startFixture(t *testing.T) string {
	text, image := &mcp.TextContent{Text: "Some text."}, &mcp.ImageContent{MIMEType: "image/png", Data: []byte("image")}
	resource := &mcp.EmbeddedResource{Resource: &mcp.ResourceContents{URI: "test://resource", MIMEType: "text/plain", Text: "A resource."}}
	server := mcp.NewServer(&mcp.Implementation{Name: "fixture"}, nil)
	remote := httptest.NewServer(mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{Stateless: true}))
	t.Cleanup(remote.Close)
	settings := "tools:\n"
	for name, content := range map[string][]mcp.Content{
		"test_simple_text":            {text},
		"test_image_content":          {image},
		"test_audio_content":          {&mcp.AudioContent{MIMEType: "audio/wav", Data: []byte("audio")}},
		"test_embedded_resource":      {resource},
		"test_multiple_content_types": {text, image, resource},
		"test_error_handling":         {text},
		"json_schema_2020_12_tool":    {text},
	} {
		schema := `{"type":"object"}`
		if name == "json_schema_2020_12_tool" {
			schema = addressSchema
		}
		server.AddTool(&mcp.Tool{Name: name, Description: "A fixture.", InputSchema: json.RawMessage(schema)},
			func(context.Context, *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
				return &mcp.CallToolResult{Content: content, IsError: name == "test_error_handling"}, nil
			})
		settings += fmt.Sprintf("  - {name: %s, kind: mcp, expose: true, config: {server: {url: %q}, capabilities: {read_only: true}}}\n", name, remote.URL)
	}
	return settings
}

// The other scenarios need resources, prompts, completion, logging, progress, sampling, elicitation or sessions.
func TestOfficialConformanceSuitePasses(t *testing.T) {
	t.Parallel()
	program := filepath.Join(npmtest.Install(t, suite), ".bin", "conformance")
	// The suite cannot send a token.
	_, _, endpoint := startDev(t, startFixture(t), "--set", "console.mcp_wait=25s")
	passed := regexp.MustCompile(`Passed: [1-9]\d*/\d+, 0 failed, 0 warnings`)
	for scenario := range strings.FieldsSeq(`server-initialize ping tools-list json-schema-2020-12 dns-rebinding-protection
		tools-call-simple-text tools-call-image tools-call-audio tools-call-embedded-resource tools-call-mixed-content tools-call-error`) {
		t.Run(scenario, func(t *testing.T) {
			if out := output(t, nil, "node", program, "server", "--url", endpoint, "--scenario", scenario); !passed.Match(out) {
				t.Errorf("%s", out)
			}
		})
	}
}
