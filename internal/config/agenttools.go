package config

import (
	"fmt"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// AgentTools describes the configured tools for the agent workflow.
func (c *Config) AgentTools(factories []tools.Factory) (map[string]agent.Tool, error) {
	byKind, err := kinds(factories)
	if err != nil {
		return nil, err
	}
	out := make(map[string]agent.Tool, len(c.Tools))
	for _, t := range c.Tools {
		if t.Name == protocol.DescribeTool {
			return nil, fmt.Errorf("tools.%s: agents need this name for a built-in tool; rename yours", t.Name)
		}
		tool := agent.Tool{Description: t.Description, InputSchema: schemas.WithoutSignature(t.InputSchema.JSON()), SelfDescribing: byKind[t.Kind].Describer}
		if t.Data != nil {
			_, tool.Encrypts = t.Data.Encrypts()
			tool.Hides = t.Data.Hidden() != nil
		}
		out[t.Name] = tool
	}
	return out, nil
}
