package toolimport

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
)

// excerpt copies the parts that one operation's request needs into a separate OpenAPI document. The parser refuses a whole
// document for a flaw in any part, so this keeps unrelated flaws from failing the import. A value of the wrong type is copied
// unchanged, so that the parser reports it.
type excerpt struct {
	refs *resolver
	// schemas has a copy of each schema that a reference leads to. names maps each original to the key of its copy.
	schemas *yaml.Node
	names   map[*yaml.Node]string
	err     error
}

// parserNoise matches the useless parts of the parser's error: a prefix that repeats the error, and a line number that
// refers to the JSON passed to the parser instead of the user's file.
var parserNoise = regexp.MustCompile(`^failed to unmarshal data: .*construct errors:\s*|line 1: `)

// parse returns a document with only op, and with only the server and security that apply to it.
func (d *Document) parse(op Operation, needsServer bool) (*openapi3.T, error) {
	at := d.sources[op]
	x := &excerpt{refs: d.refs, schemas: mapping(), names: map[*yaml.Node]string{}}
	item := set(x.object(at.item, "parameters"), strings.ToLower(op.Method),
		x.object(at.operation, "summary description deprecated parameters requestBody security"))
	root := mapping()
	security := at.operation.get("security")
	if !security.is(yaml.SequenceNode) {
		security = d.root.get("security")
		root = x.object(d.root, "security")
	}
	set(root, "openapi", text(d.dialect))
	set(root, "paths", set(mapping(), op.Path, item))
	set(root, "components", set(set(mapping(), "schemas", x.schemas), "securitySchemes", x.securitySchemes(d.root, security)))
	if needsServer {
		set(root, "servers", x.servers(at.operation, at.item, d.root))
	}
	if x.err != nil {
		return nil, x.err
	}
	quoteNumerals(root)
	data, err := document.JSON(root)
	if err != nil {
		return nil, fmt.Errorf("%s%w", at.operation.file, err) // it begins with a colon and the line
	}
	spec, err := openapi3.NewLoader().LoadFromData(data) // this loader refuses external references
	if err != nil {
		return nil, fmt.Errorf("%s: %s", d.root.file, parserNoise.ReplaceAllString(err.Error(), ""))
	}
	return spec, nil
}

// servers returns the first server of the first level that has any.
func (x *excerpt) servers(levels ...source) *yaml.Node {
	for _, level := range levels {
		servers := member(x.object(level, "servers"), "servers")
		if list := (source{servers, level.file}).items(); len(list) > 0 {
			return sequence(x.object(list[0], "url variables"))
		}
		if servers != nil && servers.Kind != yaml.SequenceNode && servers.ShortTag() != "!!null" {
			return servers
		}
	}
	return sequence()
}

func (x *excerpt) securitySchemes(root, security source) *yaml.Node {
	defined, _ := x.refs.resolve(root.get("components").get("securitySchemes")) // a missing scheme is reported where it is needed
	return x.each(defined, func(name string, s source) *yaml.Node {
		if !slices.ContainsFunc(security.items(), func(requirement source) bool { return requirement.get(name).node != nil }) {
			return nil
		}
		return x.object(s, "type scheme name in description flows")
	})
}

// each copies a mapping, without the members for which convert returns nil.
func (x *excerpt) each(s source, convert func(key string, value source) *yaml.Node) *yaml.Node {
	if !s.is(yaml.MappingNode) {
		return cmp.Or(s.node, mapping())
	}
	n := mapping()
	seen := map[string]bool{}
	for key, value := range s.members() {
		converted := convert(key, value)
		if converted == nil {
			continue
		}
		if seen[key] && x.err == nil {
			x.err = &document.Error{File: s.file, Line: value.node.Line, Field: key, Cause: "is defined twice"}
		}
		seen[key] = true
		n.Content = append(n.Content, text(key), converted)
	}
	return n
}

func eachItem(s source, convert func(source) *yaml.Node) *yaml.Node {
	if !s.is(yaml.SequenceNode) {
		return s.node
	}
	n := sequence()
	for _, item := range s.items() {
		n.Content = append(n.Content, convert(item))
	}
	return n
}

// object copies the listed fields of an object other than a schema. It replaces a reference with its target.
func (x *excerpt) object(s source, fields string) *yaml.Node {
	target, err := x.refs.resolve(s)
	if err != nil {
		return mapping(unresolvedKey, err.Error())
	}
	return x.each(target, func(key string, value source) *yaml.Node {
		if !slices.Contains(strings.Fields(fields), key) {
			return nil
		}
		return x.field(key, value)
	})
}

func (x *excerpt) field(key string, value source) *yaml.Node {
	switch key {
	case "summary", "description", "default":
		return text(value.text())
	case "parameters":
		return eachItem(value, func(p source) *yaml.Node {
			return x.object(p, "name in description required deprecated style explode allowReserved schema content")
		})
	case "requestBody":
		return x.object(value, "required content")
	case "content":
		return x.content(value)
	case "schema":
		return x.schema(value)
	case "encoding":
		return x.each(value, func(_ string, s source) *yaml.Node { return x.object(s, "contentType style explode allowReserved") })
	case "variables":
		return x.each(value, func(_ string, s source) *yaml.Node { return x.object(s, "default") })
	case "flows":
		return x.object(value, "clientCredentials")
	case "clientCredentials":
		return x.object(value, "tokenUrl")
	}
	return value.node
}

// content copies a mapping of media types. Only the type that the tool will send keeps its schema. The others keep just
// their names.
func (x *excerpt) content(s source) *yaml.Node {
	sent := preferredType(mediaTypes(s))
	return x.each(s, func(name string, media source) *yaml.Node {
		if name != sent {
			return mapping()
		}
		if _, err := x.refs.resolve(media); err != nil {
			return set(mapping(), "schema", mapping(unresolvedKey, err.Error()))
		}
		return x.object(media, "schema encoding")
	})
}

func (x *excerpt) schema(s source) *yaml.Node {
	if _, err := x.refs.resolve(s); err != nil {
		return mapping(unresolvedKey, err.Error())
	}
	n := x.each(s, x.keyword)
	if value := member(n, "const"); value != nil && value.ShortTag() == "!!null" { // the parser would lose it
		remove(n, "const")
		set(n, "enum", sequence(value))
	}
	return n
}

func (x *excerpt) keyword(key string, value source) *yaml.Node {
	switch key {
	case "$ref":
		target, err := x.refs.follow(value)
		x.err = cmp.Or(x.err, err)
		return text(x.define(path.Base(value.text()), target))
	case "description":
		return text(value.text())
	case "discriminator":
		return mapping("propertyName", value.get("propertyName").text())
	case "properties", "patternProperties", "dependentSchemas":
		return x.namedSchemas(value)
	case "allOf", "oneOf", "anyOf", "prefixItems":
		return eachItem(value, x.schema)
	case "items", "contains", "unevaluatedItems", "additionalProperties", "unevaluatedProperties", "propertyNames", "not", "if", "then", "else":
		return x.schema(value)
	case "nullable", "readOnly", "$dynamicRef":
		return value.node
	}
	if slices.Contains(strings.Fields(keywords), key) {
		return value.node
	}
	return nil
}

// namedSchemas copies a mapping from names to schemas. The whole mapping may be a $ref. The OpenAPI specification does not allow
// that, but bundlers do, and DigitalOcean's document relies on it.
func (x *excerpt) namedSchemas(s source) *yaml.Node {
	target, err := x.refs.resolve(s)
	if err == nil && target != s && (len(s.node.Content) > 2 || !target.is(yaml.MappingNode)) {
		err = fmt.Errorf("$ref %q must stand alone and lead to a mapping of schemas", s.get("$ref").text())
	}
	x.err = cmp.Or(x.err, err)
	return x.each(target, func(name string, schema source) *yaml.Node {
		if target == s {
			return x.schema(schema)
		}
		return mapping("$ref", x.define(name, schema)) // it may refer to this mapping again
	})
}

// define copies a schema once, and returns a reference to the copy.
func (x *excerpt) define(title string, target source) string {
	const prefix = "#/components/schemas/"
	if name, ok := x.names[target.node]; ok {
		return prefix + name
	}
	base := cmp.Or(identifier(title, maxToolName), "schema")
	name := base
	for i := 2; member(x.schemas, name) != nil; i++ {
		name = base + strconv.Itoa(i)
	}
	x.names[target.node] = name
	body := mapping()
	set(x.schemas, name, body) // the schemas inside it must not take its name
	*body = *x.schema(target)
	return prefix + name
}

// quoteNumerals turns a number that JSON lacks, such as the postal code 01234, into text.
func quoteNumerals(n *yaml.Node) {
	isNumber := n.ShortTag() == "!!int" || n.ShortTag() == "!!float"
	if isNumber && !json.Valid([]byte(n.Value)) {
		n.Tag = "!!str"
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		quoteNumerals(child)
	}
}
