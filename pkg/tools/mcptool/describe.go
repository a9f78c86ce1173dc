package mcptool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

var _ tools.Describer = (*adapter)(nil)

// Describe implements tools.Describer.
func (a *adapter) Describe(ctx context.Context) (protocol.ToolDescription, error) {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	sl, err := a.server.enter("")
	if err != nil {
		return protocol.ToolDescription{}, fmt.Errorf("list the server's tools: %w", err)
	}
	defer a.server.leave(sl)
	it, err := a.server.get(ctx, sl)
	if err != nil {
		return protocol.ToolDescription{}, errors.New(a.server.known.Line("list the server's tools: " + err.Error()))
	}
	listed, err := a.server.catalog(ctx, it, a.cfg.Tool)
	switch {
	case err != nil:
		return protocol.ToolDescription{}, errors.New(a.server.known.Line(err.Error()))
	case a.cfg.Tool == "":
		return a.describeAll(listed.tools), nil
	case listed.tools[a.cfg.Tool] == nil || slices.Contains(a.cfg.Exclude, a.cfg.Tool):
		return protocol.ToolDescription{}, fmt.Errorf("the server's tool %q: %w", a.cfg.Tool, protocol.ErrNotFound)
	}
	return a.describe(listed.tools[a.cfg.Tool]), nil
}

// describeAll describes a pattern. It omits the tools whose names the ledger does not accept.
func (a *adapter) describeAll(listed map[string]*mcp.Tool) protocol.ToolDescription {
	all := map[string]protocol.ToolDescription{}
	for remote, t := range listed {
		name := strings.TrimSuffix(a.name, "*") + remote
		if protocol.ToolPattern(name) == a.name && !slices.Contains(a.cfg.Exclude, remote) {
			d := a.describe(t)
			d.ReadOnly = annotatedReadOnly(t)
			all[name] = d
		}
	}
	return protocol.ToolDescription{Tools: all}
}

func (a *adapter) describe(t *mcp.Tool) protocol.ToolDescription {
	schema, _ := json.Marshal(t.InputSchema) // it was decoded from JSON
	return protocol.ToolDescription{
		Description: cmp.Or(t.Description, t.Title),
		InputSchema: withoutArguments(schema, a.cfg.OperationID, a.cfg.RunID),
	}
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
