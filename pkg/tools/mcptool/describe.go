package mcptool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

var _ tools.Describer = (*adapter)(nil)

// Describe implements tools.Describer.
func (a *adapter) Describe(ctx context.Context) (protocol.ToolDescription, error) {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	it, err := a.server.get(ctx)
	var found []*mcp.Tool
	if err == nil {
		// Only a lost session is dropped, because calls may be in flight on it.
		if found, err = list(ctx, it.ClientSession); errors.Is(err, mcp.ErrConnectionClosed) || errors.Is(err, mcp.ErrSessionMissing) {
			a.server.drop(it)
		}
	}
	if err != nil {
		return protocol.ToolDescription{}, errors.New(a.server.known.Line("list the server's tools: " + err.Error()))
	}
	i := slices.IndexFunc(found, func(t *mcp.Tool) bool { return t.Name == a.cfg.Tool })
	if i < 0 {
		return protocol.ToolDescription{}, fmt.Errorf("the server's tool %q: %w", a.cfg.Tool, protocol.ErrNotFound)
	}
	schema, err := json.Marshal(found[i].InputSchema)
	if err != nil {
		return protocol.ToolDescription{}, fmt.Errorf("encode the input schema of %q: %w", a.cfg.Tool, err)
	}
	return protocol.ToolDescription{
		Description: cmp.Or(found[i].Description, found[i].Title),
		InputSchema: withoutArguments(schema, a.cfg.OperationID, a.cfg.RunID),
	}, nil
}

// withoutArguments removes the arguments that the adapter fills in. It returns nil unless schema is an object.
func withoutArguments(schema json.RawMessage, names ...string) json.RawMessage {
	var (
		members, properties map[string]json.RawMessage
		required            []string
	)
	if json.Unmarshal(schema, &members) != nil || members == nil {
		return nil
	}
	// Values that were just decoded always encode.
	if json.Unmarshal(members["properties"], &properties) == nil && properties != nil {
		for _, name := range names {
			delete(properties, name)
		}
		members["properties"], _ = json.Marshal(properties)
	}
	if json.Unmarshal(members["required"], &required) == nil && required != nil {
		members["required"], _ = json.Marshal(slices.DeleteFunc(required, func(name string) bool { return slices.Contains(names, name) }))
	}
	schema, _ = json.Marshal(members)
	return schema
}
