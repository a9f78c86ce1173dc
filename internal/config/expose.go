package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
)

// The values of Tool.Repeat.
const (
	RepeatNever   = "never"
	RepeatApprove = "approve"
	RepeatAllow   = "allow"
)

// The names that the MCP endpoint adds.
const (
	WaitTool       = "leasehold_wait"
	CancelTool     = "leasehold_cancel"
	RepeatArgument = "repeat_after"
)

// maxExposedName is the limit of OpenAI's and Anthropic's APIs.
const maxExposedName = 64

// ExposedName returns a tool's name at the MCP endpoint. Some clients pass it unchanged to a model's API,
// which refuses dots.
func ExposedName(tool string) string { return strings.ReplaceAll(tool, ".", "_") }

// validateExposed checks what can be checked without a tool's capabilities.
func (c *Config) validateExposed(p *problems) {
	taken := []string{WaitTool, CancelTool}
	for _, t := range c.Tools {
		require := func(ok bool, key, problem string) {
			if !ok {
				p.add("tools."+t.Name+"."+key, t.place, problem)
			}
		}
		require(slices.Contains([]string{"", RepeatNever, RepeatApprove, RepeatAllow}, t.Repeat), "repeat", fmt.Sprintf("must be never, approve or allow, not %q", t.Repeat))
		require(t.Expose || t.Repeat == "", "repeat", "needs expose: true")
		if !t.Expose {
			continue
		}
		name := ExposedName(t.Name)
		require(len(name) <= maxExposedName, "expose", fmt.Sprintf("needs a name of at most %d characters", maxExposedName))
		require(!slices.Contains(taken, name), "expose", fmt.Sprintf("the endpoint already has a tool named %s; rename this one", name))
		taken = append(taken, name)

		var schema struct {
			Type       json.RawMessage
			Properties map[string]json.RawMessage
		}
		_ = json.Unmarshal(t.InputSchema.JSON(), &schema) // it is optional
		require(schema.Type == nil || string(schema.Type) == `"object"`, "input_schema", "must have the type object, because the tool is exposed")
		require(schema.Properties[RepeatArgument] == nil, "input_schema", "the property "+RepeatArgument+" is reserved, because the tool is exposed")
	}
}

// checkExposure refuses to expose a tool whose retried calls could repeat an effect.
func (t Tool) checkExposure(c tools.Capabilities) error {
	switch {
	case !t.Expose:
	case !c.ReadOnly && c.OnceWithinMS == 0:
		return errors.New("expose: needs once_within or read_only in the tool's capabilities, or a retried call would repeat its effect")
	case c.ReadOnly && t.Repeat != "":
		return errors.New("repeat: a read-only tool always runs; remove this key")
	}
	return nil
}
