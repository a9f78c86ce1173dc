package config

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// EnvPrefix is the prefix of all Leasehold environment variables.
const EnvPrefix = "LEASEHOLD_"

const (
	tagName   = "yaml"
	toolsKey  = "tools"
	modelsKey = "models"
	notifyKey = "notify"
)

// leaf is one key with one value: one line of the file, one environment
// variable, one -set flag.
type leaf struct {
	key   string
	value any // the default, which also determines the type
}

func (l leaf) env() string { return envName(l.key) }

func envName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// leavesOf lists the leaves of c in the order of the struct, with c's values.
func leavesOf(c *Config) []leaf {
	var out []leaf
	walkLeaves(reflect.ValueOf(c).Elem(), "", &out)
	return out
}

func walkLeaves(v reflect.Value, path string, out *[]leaf) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() || isList(f.Tag.Get(tagName)) {
			continue
		}
		key := join(path, f.Tag.Get(tagName))
		if f.Type.Kind() == reflect.Struct && f.Type != reflect.TypeFor[Secret]() {
			walkLeaves(v.Field(i), key, out)
			continue
		}
		*out = append(*out, leaf{key: key, value: v.Field(i).Interface()})
	}
}

// isList reports whether a key holds a list of sections, which only the file can set.
func isList(key string) bool { return key == toolsKey || key == modelsKey || key == notifyKey }

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

var (
	errNoUnit = errors.New(`must be a duration with a unit, such as 500ms, 30s, 5m, 2h or 7d`)
	errNull   = errors.New("has no value: give one, or remove the line")
)

// parseText parses the value of an environment variable or flag.
func (l leaf) parseText(s string) (any, error) {
	switch l.value.(type) {
	case time.Duration:
		return parseDuration(s)
	case int:
		n, err := strconv.Atoi(s)
		if err != nil {
			return nil, fmt.Errorf("must be a whole number, not %q", s)
		}
		return n, nil
	case bool:
		switch s {
		case "true":
			return true, nil
		case "false":
			return false, nil
		}
		return nil, fmt.Errorf("must be true or false, not %q", s)
	case []string:
		return splitList(s), nil
	case Secret:
		return NewSecret(s), nil
	}
	return s, nil
}

// parseNode parses a value in the file without type conversion. A string that looks like a number
// must be quoted.
func (l leaf) parseNode(n *yaml.Node) (any, error) {
	if isNull(n) {
		return nil, errNull
	}
	switch l.value.(type) {
	case time.Duration:
		if n.Kind != yaml.ScalarNode {
			return nil, errNoUnit
		}
		return parseDuration(n.Value)
	case int:
		return parseNumber(n, reflect.TypeFor[int]())
	case bool:
		var b bool
		if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!bool" || n.Decode(&b) != nil {
			return nil, errors.New("must be true or false" + notThis(n))
		}
		return b, nil
	case []string:
		return parseListNode(n)
	case Secret:
		if !isText(n) {
			return nil, errors.New("must be text; put it in quotes")
		}
		return NewSecret(n.Value), nil
	}
	if !isText(n) {
		return nil, errors.New("must be text" + notThis(n) + "; put it in quotes")
	}
	return n.Value, nil
}

func parseListNode(n *yaml.Node) (any, error) {
	if n.Kind != yaml.SequenceNode {
		return nil, errors.New("must be a list, such as [a, b]" + notThis(n))
	}
	list := make([]string, 0, len(n.Content))
	for _, item := range n.Content {
		if !isText(item) {
			return nil, errors.New("each entry must be text" + notThis(item) + "; put it in quotes")
		}
		list = append(list, item.Value)
	}
	return list, nil
}

func parseDuration(s string) (time.Duration, error) {
	d, err := protocol.ParseDuration(s)
	if err != nil || strings.Trim(s, "+-") == "0" { // 0 needs a unit like any other number
		return 0, fmt.Errorf("%w, not %q", errNoUnit, s)
	}
	return d, nil
}

// parseNumber reads a number of any integer or floating-point type.
func parseNumber(n *yaml.Node, to reflect.Type) (any, error) {
	if err := checkLeadingZero(n); err != nil {
		return nil, err
	}
	target := reflect.New(to)
	switch tag := n.ShortTag(); {
	case tag != "!!int" && !target.Elem().CanFloat():
		return nil, errors.New("must be a whole number" + notThis(n))
	case tag != "!!int" && tag != "!!float":
		return nil, errors.New("must be a number" + notThis(n))
	case n.Decode(target.Interface()) != nil:
		return nil, fmt.Errorf("%s is out of range", n.Value)
	}
	return target.Elem().Interface(), nil
}

// ambiguousOctal matches numbers with a leading zero whose octal and decimal values differ.
var ambiguousOctal = regexp.MustCompile(`^[-+]?0[0_]*([89]|[1-9][0-9_]+)$`)

func checkLeadingZero(n *yaml.Node) error {
	if ambiguousOctal.MatchString(n.Value) {
		return fmt.Errorf("%s could be octal or decimal: remove the leading zero", n.Value)
	}
	return nil
}

func splitList(s string) []string {
	list := []string{}
	for item := range strings.SplitSeq(s, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			list = append(list, item)
		}
	}
	return list
}

func isText(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && (n.ShortTag() == "!!str" || n.ShortTag() == "!!timestamp")
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func notThis(n *yaml.Node) string {
	switch n.Kind {
	case yaml.ScalarNode:
		if dbconn.ResemblesDSN(n.Value) {
			return ", not text"
		}
		return fmt.Sprintf(", not %q", n.Value)
	case yaml.SequenceNode:
		return ", not a list"
	case yaml.MappingNode:
		return ", not a section"
	case yaml.DocumentNode, yaml.AliasNode:
	}
	return ""
}
