package mcptool

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// The SDK decodes free-form JSON numbers into float64. That rounds a 64-bit id, which may then identify another object. This
// file decodes the free-form parts again from the recorded response, without rounding, and stores them in the SDK's untyped
// fields.

// restoreNumbers replaces the free-form parts of r with those of raw, from which it was decoded.
func restoreNumbers(r *mcp.CallToolResult, raw rawObject) {
	r.StructuredContent = decodeExact(raw["structuredContent"])
	var blocks []rawObject
	if !bytes.Contains(raw["content"], []byte(`"_meta"`)) || json.Unmarshal(raw["content"], &blocks) != nil || len(blocks) != len(r.Content) {
		return
	}
	for i, block := range blocks {
		switch c := r.Content[i].(type) {
		case *mcp.TextContent:
			c.Meta = exactMeta(block)
		case *mcp.ImageContent:
			c.Meta = exactMeta(block)
		case *mcp.AudioContent:
			c.Meta = exactMeta(block)
		case *mcp.ResourceLink:
			c.Meta = exactMeta(block)
		case *mcp.EmbeddedResource:
			c.Meta = exactMeta(block)
			var resource rawObject
			if c.Resource != nil && json.Unmarshal(block["resource"], &resource) == nil {
				c.Resource.Meta = exactMeta(resource)
			}
		}
	}
}

func exactMeta(o rawObject) mcp.Meta {
	meta, _ := decodeExact(o["_meta"]).(map[string]any)
	return meta
}

// exactSchemas restores the numbers of listed input schemas. As middleware, it runs before the SDK
// caches the list and shares it between calls.
func exactSchemas(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
		if method != methodList {
			return next(ctx, method, req)
		}
		recorded := &reply{}
		result, err := next(context.WithValue(ctx, listReplyKey{}, recorded), method, req)
		page, ok := result.(*mcp.ListToolsResult)
		if err != nil || !ok {
			return result, err
		}
		raw, _ := recorded.result() // a duplicate key in one schema must not hide all tools
		var listed []rawObject
		if json.Unmarshal(raw["tools"], &listed) == nil && len(listed) == len(page.Tools) {
			for i, t := range page.Tools {
				if t != nil {
					t.InputSchema = decodeExact(listed[i]["inputSchema"])
				}
			}
		}
		return page, nil
	}
}

// decodeExact decodes JSON that the SDK has accepted. It returns nil if raw is empty.
func decodeExact(raw json.RawMessage) any {
	var v any
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	_ = d.Decode(&v)
	return normalizeNumbers(v)
}

// normalizeNumbers writes 5.0 as 5, so that it matches an error rule and decodes into a workflow's int.
func normalizeNumbers(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			v[name] = normalizeNumbers(member)
		}
	case []any:
		for i, item := range v {
			v[i] = normalizeNumbers(item)
		}
	case json.Number:
		if !strings.ContainsAny(string(v), ".eE") {
			return v
		}
		text, err := protocol.Canonical([]byte(v))
		if err == nil {
			text, err = protocol.PlainIntegers(text)
		}
		if err != nil { // it has more digits than the ledger stores
			rounded, _ := v.Float64()
			return rounded
		}
		return json.Number(text)
	}
	return v
}
