package httptool

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func (t template) hasOptional() bool {
	return slices.ContainsFunc(t.parts, func(p part) bool { return p.optional })
}

func (t template) placeholders() []part {
	return slices.DeleteFunc(slices.Clone(t.parts), func(p part) bool { return p.expr == "" })
}

// omits reports whether p is optional and has no value. Only JSON can express null.
func (v values) omits(p part) bool {
	if !p.optional {
		return false
	}
	token, err := v.token(p.expr)
	return errors.Is(err, protocol.ErrNotFound) || p.escape != asJSON && string(token) == "null"
}

var memberName = regexp.MustCompile(`"(?:[^"\\]|\\.)*"\s*:\s*$`)

// parseJSONTemplate parses a JSON body. It joins each optional placeholder with the name of its member.
func parseJSONTemplate(src string, allowed []string) (template, error) {
	t, err := parseWithOptional(src, inJSON, allowed)
	for i, p := range t.parts {
		if !p.optional || strings.TrimSpace(src) == "${?"+p.expr+"}" {
			continue
		}
		if i == 0 || p.escape != asJSON || !memberName.MatchString(t.parts[i-1].literal) {
			return t, fmt.Errorf("${?%s} must be the whole body, or the whole value of a member without quotes", p.expr)
		}
		before := &t.parts[i-1].literal
		t.parts[i].literal = memberName.FindString(*before)
		*before = strings.TrimSuffix(*before, t.parts[i].literal)
	}
	return t, err
}

// withoutOmitted removes the omitted members from a JSON template, each with one comma.
func (t template) withoutOmitted(v values) template {
	if !t.hasOptional() {
		return t
	}
	const space = " \t\r\n"
	var kept []part
	first := false // the omitted member began its object, so its comma follows it
	for _, p := range t.parts {
		last := len(kept) - 1
		switch {
		case v.omits(p) && p.literal == "":
			return template{}
		case v.omits(p):
			text, hadComma := strings.CutSuffix(strings.TrimRight(kept[last].literal, space), ",")
			kept[last].literal, first = text, !hadComma
		case first:
			kept[last].literal += strings.TrimLeft(p.literal, space+",")
			first = false
		default:
			kept = append(kept, p)
		}
	}
	return template{parts: kept}
}
