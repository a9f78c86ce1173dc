package console

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
)

// These limits are in characters. The first keeps one long argument from hiding the others.
const (
	maxArgument  = 80
	maxArguments = 200
)

var maskedValue = regexp.MustCompile(`\{"\$masked": ?"[a-z-]+"\}`)

// arguments writes a masked request like the arguments of a function: cents=500, to="ann".
func arguments(request json.RawMessage) string {
	var members map[string]json.RawMessage
	if json.Unmarshal(request, &members) != nil || members["$masked"] != nil {
		return argument(request)
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		list = append(list, name+"="+argument(members[name]))
	}
	return abbreviate(strings.Join(list, ", "), maxArguments)
}

func argument(value json.RawMessage) string {
	return abbreviate(maskedValue.ReplaceAllString(string(value), control.HiddenText), maxArgument)
}

func abbreviate(text string, limit int) string {
	if runes := []rune(text); len(runes) > limit {
		return string(runes[:limit-1]) + "…"
	}
	return text
}
