package toolimport

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Placeholder stands for a value that the user must fill in.
const Placeholder = "CHANGE_ME"

// Unfilled names the settings of a tool's config that still hold Placeholder. It searches only
// where an import puts one: elsewhere the text may be data.
func Unfilled(config *yaml.Node) []string {
	s := source{node: config}
	return slices.Concat(unfilled(s.get("auth"), "auth"), unfilled(s.get("answers"), "answers"), unfilled(s.get("poll"), "poll"))
}

func unfilled(s source, at string) []string {
	if s.text() == Placeholder {
		return []string{at}
	}
	var list []string
	for key, value := range s.members() {
		list = append(list, unfilled(value, at+"."+key)...)
	}
	for i, item := range s.items() {
		list = append(list, unfilled(item, fmt.Sprintf("%s[%d]", at, i))...)
	}
	return list
}
