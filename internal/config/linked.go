package config

import (
	"slices"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/tools"
)

// withLinkedTools adds the tools that factories define in code, unless the file has an entry.
func withLinkedTools(list []Tool, factories []tools.Factory, p *problems) []Tool {
	const place = "Program.Tools"
	seen := map[string]bool{}
	for _, f := range factories {
		key := "tools." + f.Tool
		i := slices.IndexFunc(list, func(t Tool) bool { return t.Name == f.Tool })
		switch {
		case f.Tool == "":
		case !toolName.MatchString(f.Tool):
			p.add(key, place, "the name must be 1 to 100 letters, digits, dots, dashes and underscores")
		case seen[f.Tool]:
			p.add(key, place, "is defined twice")
		case i < 0:
			list = append(list, Tool{Name: f.Tool, Kind: f.Kind, Slots: defaultToolSlots, place: place})
		case list[i].Kind != f.Kind:
			p.add(key, list[i].place, "is also defined in Go: rename it, or use kind: "+f.Kind)
		}
		seen[f.Tool] = true
	}
	return list
}

// InputTypes returns the input type of each function tool.
func InputTypes(factories []tools.Factory) map[string]engine.InputType {
	inputs := map[string]engine.InputType{}
	for _, f := range factories {
		if f.Tool != "" {
			inputs[f.Tool], _ = f.Config().(engine.InputType) // a user's own factory has none
		}
	}
	return inputs
}

// factoryKey identifies a factory. tool is empty if it serves every tool of its kind.
func factoryKey(kind, tool string) string {
	if tool == "" {
		return kind
	}
	return kind + " (" + tool + ")"
}
