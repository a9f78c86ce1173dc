package config

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
)

// decodeSettings decodes a section of a tool into settings, a pointer to a struct
// that holds the defaults. Fields are named by their yaml tags. The error joins a
// *document.Error for each mistake.
func decodeSettings(n *yaml.Node, name string, settings any) error {
	if n == nil || isNull(n) {
		return nil
	}
	var s settingsDecoder
	d, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		TagName: tagName, SquashTagOption: "inline", RootName: name, Result: settings, DecodeHook: s.hook,
		ZeroFields: true, // a list replaces the default list instead of its first entries
	})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	err = d.Decode(setting{n, name})
	return cmp.Or(errors.Join(s.errs...), err)
}

// setting is a value that has not been converted yet. It stays a node until
// mapstructure names the target type, so that an error has its line.
type setting struct {
	*yaml.Node
	path string
}

func newSetting(n *yaml.Node, path string) any {
	if isNull(n) {
		return nil
	}
	return setting{n, path}
}

type settingsDecoder struct{ errs []error }

func (d *settingsDecoder) refuse(s setting, cause string) {
	d.errs = append(d.errs, &document.Error{Line: s.Line, Field: s.path, Cause: cause})
}

func (d *settingsDecoder) hook(_, to reflect.Type, data any) (any, error) {
	s, ok := data.(setting)
	if !ok || to.Kind() == reflect.Pointer {
		return data, nil
	}
	v, err := d.convert(s, to)
	if err != nil {
		d.refuse(s, err.Error())
	}
	return v, err
}

func (d *settingsDecoder) convert(s setting, to reflect.Type) (any, error) {
	target := reflect.New(to)
	if u, ok := target.Interface().(encoding.TextUnmarshaler); ok && s.ShortTag() == "!!str" {
		return u, u.UnmarshalText([]byte(s.Value))
	}
	switch kind := to.Kind(); {
	case to == reflect.TypeFor[Document]():
		return readDocument(s.Node)
	case to == reflect.TypeFor[time.Duration]():
		return leaf{value: time.Duration(0)}.parseNode(s.Node)
	case to == reflect.TypeFor[time.Time]() && s.ShortTag() == "!!timestamp":
		return target.Interface(), s.Decode(target.Interface())
	case kind == reflect.Interface:
		return d.untyped(s), nil
	case kind == reflect.Struct, kind == reflect.Map:
		return d.section(s, to)
	case kind == reflect.Slice, kind == reflect.Array:
		if s.Kind != yaml.SequenceNode {
			return nil, errors.New("must be a list, such as [a, b]")
		}
		list := make([]any, len(s.Content))
		for i, item := range s.Content {
			list[i] = newSetting(item, fmt.Sprintf("%s[%d]", s.path, i))
		}
		return list, nil
	case kind == reflect.Bool:
		return leaf{value: false}.parseNode(s.Node)
	case kind == reflect.String:
		if !isText(s.Node) && s.ShortTag() != "!!binary" {
			return nil, errors.New("must be text; put it in quotes") // without the value, which may be a secret
		}
		var text string
		err := s.Decode(&text)
		return text, err
	}
	return parseNumber(s.Node, to)
}

func (d *settingsDecoder) section(s setting, to reflect.Type) (any, error) {
	if s.Kind != yaml.MappingNode {
		return nil, errors.New("must be a section with keys")
	}
	names, open := fieldNames(to)
	out := map[any]any{}
	d.each(s, func(key, value setting) {
		switch {
		case to.Kind() == reflect.Map && to.Key().Kind() != reflect.String:
			out[key] = newSetting(value.Node, value.path)
		case open, slices.Contains(names, strings.ToLower(key.Value)):
			out[key.Value] = newSetting(value.Node, value.path)
		default:
			d.refuse(key, "unknown key"+didYouMean(key.Value, names))
		}
	})
	return out, nil
}

// each calls f for the entries of a mapping and refuses duplicate keys.
func (d *settingsDecoder) each(s setting, f func(key, value setting)) {
	seen := map[string]bool{}
	for pair := range slices.Chunk(s.Content, 2) {
		key := setting{pair[0], join(s.path, pair[0].Value)}
		if seen[key.Value] {
			d.refuse(key, "is defined twice")
			continue
		}
		seen[key.Value] = true
		f(key, setting{pair[1], key.path})
	}
}

// untyped converts a value that the adapter passes on, such as an MCP argument.
func (d *settingsDecoder) untyped(s setting) any {
	switch {
	case s.Kind == yaml.MappingNode:
		out := map[string]any{}
		d.each(s, func(key, value setting) { out[key.Value] = d.untyped(value) })
		return out
	case s.Kind == yaml.SequenceNode:
		out := make([]any, len(s.Content))
		for i, item := range s.Content {
			out[i] = d.untyped(setting{item, fmt.Sprintf("%s[%d]", s.path, i)})
		}
		return out
	case document.IsHugeNumber(s.Node), s.ShortTag() == "!!float" && mayRound.MatchString(s.Value):
		exact, err := document.JSON(s.Node)
		if err != nil { // its text has the value, which may be a secret
			d.refuse(s, "cannot be read exactly as a number: write it in plain decimal, or put it in quotes")
		}
		return json.Number(exact)
	case isText(s.Node):
		return s.Value
	}
	var v any
	if err := cmp.Or(checkLeadingZero(s.Node), s.Decode(&v)); err != nil {
		d.refuse(s, err.Error())
	}
	return v
}

// mayRound matches numbers that a float64 may not keep: it has 15 decimal digits, and exponents up to 308.
var mayRound = regexp.MustCompile(`.{16}|[eE][-+]?\d{3}`)

// fieldNames lists the keys of a struct in lower case. open reports that t takes any key.
func fieldNames(t reflect.Type) (names []string, open bool) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil, true
	}
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get(tagName), ",")
		if strings.Contains(options, "inline") || strings.Contains(options, "remain") {
			inner, innerOpen := fieldNames(f.Type)
			names, open = append(names, inner...), open || innerOpen
		} else if f.IsExported() {
			names = append(names, strings.ToLower(cmp.Or(name, f.Name)))
		}
	}
	return names, open
}
