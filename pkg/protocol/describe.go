package protocol

import "encoding/json"

// DescribeTool is the built-in read-only tool that returns another tool's own [ToolDescription].
// Workers have no tool credentials, so they ask through a dispatcher.
const DescribeTool = "leasehold.describe"

// DescribeRequest is the request of [DescribeTool].
type DescribeRequest struct {
	// Tool is a tool's name, or a pattern such as "fs.*" for all tools of an MCP server.
	Tool string `json:"tool"`
}

// ToolDescription tells a language model how to use a tool.
type ToolDescription struct {
	Description string `json:"description,omitempty"`
	// InputSchema is the JSON Schema of the request.
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	// ReadOnly is the server's unverified annotation. It is set only in Tools.
	ReadOnly bool `json:"read_only,omitempty"`
	// Tools is set if a pattern was requested. It describes each matching tool, by its full name.
	Tools map[string]ToolDescription `json:"tools,omitempty"`
}
