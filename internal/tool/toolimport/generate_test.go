package toolimport_test

import (
	"cmp"
	"maps"
	"math/big"
	"math/rand/v2"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// generator makes values from a compiled input schema. It never sees the OpenAPI document.
type generator struct {
	*rand.Rand
	// optionalDepth is the number of levels that get their optional fields.
	optionalDepth int
	parents       []*jsonschema.Schema
}

// value returns a value that fits all of list, or the last attempt.
func (g *generator) value(depth int, list ...*jsonschema.Schema) (v any, ok bool) {
	for attempt := range 300 {
		all := slices.Clone(list)
		for i := 0; i < len(all); i++ {
			s := all[i]
			all = append(all, s.AllOf...)
			if s.Ref != nil {
				all = append(all, s.Ref)
			}
			for _, choices := range [][]*jsonschema.Schema{s.OneOf, s.AnyOf} {
				if len(choices) > 0 {
					all = append(all, choices[attempt%len(choices)])
				}
			}
		}
		v, ok = g.candidate(depth, all, attempt)
		if !ok || !slices.ContainsFunc(list, func(s *jsonschema.Schema) bool { return s.Validate(v) != nil }) {
			return v, ok
		}
	}
	return v, false
}

func (g *generator) candidate(depth int, all []*jsonschema.Schema, attempt int) (any, bool) {
	kind := ""
	for _, s := range all {
		switch {
		case s.Const != nil:
			return *s.Const, true
		case s.Enum != nil:
			return s.Enum.Values[attempt%len(s.Enum.Values)], true
		case s.Types != nil:
			types := s.Types.ToStrings()
			kind = types[len(types)-1] // null is the first
		case len(s.Properties) > 0:
			kind = cmp.Or(kind, "object")
		}
	}
	if kind == "" && attempt == 0 {
		kind = "object"
	}
	switch kind {
	case "object":
		return g.object(depth, all)
	case "array":
		return g.array(depth, all)
	case "null":
		return nil, true
	case "boolean":
		return true, true
	case "integer", "number":
		bound := big.NewRat(7, 1)
		for _, s := range all {
			bound = cmp.Or(s.Minimum, s.ExclusiveMinimum, s.Maximum, s.ExclusiveMaximum, bound)
		}
		f, _ := bound.Float64()
		return f + float64(g.IntN(2*attempt+1)-attempt), true
	}
	return g.text(all, attempt), true
}

func (g *generator) object(depth int, all []*jsonschema.Schema) (any, bool) {
	recursive := slices.ContainsFunc(all, func(s *jsonschema.Schema) bool { return slices.Contains(g.parents, s) })
	full := depth < g.optionalDepth && !recursive
	full = full || slices.ContainsFunc(all, func(s *jsonschema.Schema) bool { return s.MinProperties != nil })
	before := g.parents
	g.parents = slices.Concat(before, all)
	defer func() { g.parents = before }()
	fields, wanted := map[string][]*jsonschema.Schema{}, map[string]bool{}
	for _, s := range all {
		for name, property := range s.Properties {
			fields[name] = append(fields[name], property)
			if full {
				wanted[name] = true
			}
		}
		for _, name := range s.Required {
			wanted[name] = true
		}
	}
	if rest := all[len(all)-1].AdditionalProperties; full && len(fields) == 0 && rest != false {
		wanted["extra"], fields["extra"] = true, []*jsonschema.Schema{{Const: new(any("a&b"))}}
		if s, ok := rest.(*jsonschema.Schema); ok {
			fields["extra"] = []*jsonschema.Schema{s}
		}
	}
	out, ok := map[string]any{}, depth < 50
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if ok {
			out[name], ok = g.value(depth+1, fields[name]...)
		}
	}
	return out, ok
}

func (g *generator) array(depth int, all []*jsonschema.Schema) (any, bool) {
	count := 2
	for _, s := range all {
		count = min(max(count, *cmp.Or(s.MinItems, &count)), *cmp.Or(s.MaxItems, new(1000)))
		if s.UniqueItems && s.MinItems == nil {
			count = 1
		}
	}
	out, ok := make([]any, count), true
	for i := 0; ok && i < count; i++ {
		var items []*jsonschema.Schema
		for _, s := range all {
			if i < len(s.PrefixItems) {
				items = append(items, s.PrefixItems[i])
			} else if s.Items2020 != nil {
				items = append(items, s.Items2020)
			}
		}
		out[i], ok = g.value(depth+1, items...)
	}
	return out, ok
}

func (g *generator) text(all []*jsonschema.Schema, attempt int) string {
	formats := map[string]string{
		"date": "2026-01-02", "date-time": "2026-01-02T03:04:05Z", "uri": "https://a.example/?b=c&d", "email": "a+b@c.example",
		"uuid": "3f2b8c1e-5d4a-4b6f-9a7e-1c2d3e4f5a6b", "byte": "YWI=", "ipv4": "192.0.2.1",
	}
	out := "a&b=c/d+%?#" // each of these needs an escape somewhere
	for _, s := range all {
		if s.Format != nil && formats[s.Format.Name] != "" && attempt == 0 {
			return formats[s.Format.Name]
		}
		if s.Pattern != nil && attempt > 0 && g.IntN(3) > 0 {
			re, _ := syntax.Parse(s.Pattern.String(), syntax.Perl)
			return g.match(re, *cmp.Or(s.MinLength, new(1)))
		}
		out += strings.Repeat("x", max(0, *cmp.Or(s.MinLength, new(0))-len(out)))
		out = out[:min(len(out), *cmp.Or(s.MaxLength, new(len(out))))]
	}
	return out
}

func (g *generator) match(re *syntax.Regexp, length int) string {
	count := 1
	switch re.Op {
	case syntax.OpLiteral:
		return string(re.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return "x"
	case syntax.OpCharClass:
		i := 2 * g.IntN(len(re.Rune)/2)
		return string(min(max(re.Rune[i], 'a'), re.Rune[i+1]))
	case syntax.OpAlternate:
		return g.match(re.Sub[g.IntN(len(re.Sub))], length)
	case syntax.OpQuest:
		count = g.IntN(2)
	case syntax.OpStar, syntax.OpPlus:
		count = 1 + g.IntN(length+1)
	case syntax.OpRepeat:
		count = max(re.Min, min(re.Max, 1+g.IntN(length+1)))
	}
	var out strings.Builder
	for range count {
		for _, sub := range re.Sub {
			out.WriteString(g.match(sub, length))
		}
	}
	return out.String()
}
