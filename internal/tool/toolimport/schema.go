package toolimport

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
	"go.yaml.in/yaml/v3"
)

// The limits of one input schema. References let a small file describe a huge one.
const maxSchemas, maxDepth = 50_000, 100

// keywords are those that an input schema keeps, in their printed order. The others are annotations,
// or are converted by translate.
const keywords = `type format description deprecated const enum default
	minimum exclusiveMinimum maximum exclusiveMaximum multipleOf minLength maxLength pattern contentEncoding contentMediaType
	minItems maxItems uniqueItems prefixItems items contains minContains maxContains unevaluatedItems
	required additionalProperties unevaluatedProperties minProperties maxProperties propertyNames
	properties patternProperties dependentRequired dependentSchemas allOf oneOf anyOf not if then else`

// converter writes OpenAPI schemas as JSON Schema 2020-12.
type converter struct {
	version30   bool
	definitions []*definition
	bySchema    map[*openapi3.Schema]*definition
	// weights caches the results of weight.
	weights map[*openapi3.Schema]int
	// changes maps each kind of difference from the document to its fields.
	changes map[string][]string
	// loosened counts the uses of dropped constraints.
	loosened     int
	count, depth int
	err          error
}

// definition is a schema that $ref values point to. All its references share the node d.use, which link fills in.
type definition struct {
	name      string
	use, body *yaml.Node
	uses      int
	loosened  bool
}

// convertSchema converts an entry's input, and describes how the result differs from the document.
func convertSchema(input *openapi3.Schema, version30 bool) (_ *yaml.Node, notes []string, _ error) {
	c := &converter{version30: version30, bySchema: map[*openapi3.Schema]*definition{}, changes: map[string][]string{}}
	c.weights = map[*openapi3.Schema]int{}
	groups := mapping()
	for _, name := range []string{"path", "query", "headers", "body"} {
		switch group := input.Properties[name]; {
		case group == nil:
		case name == "body":
			set(groups, name, c.reference(group, name, nil))
		default: // keep read-only schemas here: a parameter, such as an ID, may reuse the schema of a read-only field
			set(groups, name, c.schema(group.Value, name, nil))
		}
	}
	shell := *input
	shell.Properties = nil
	root := set(c.schema(&shell, "", nil), "properties", groups)
	if c.err != nil {
		return nil, nil, c.err
	}
	if shared := c.link(); len(shared.Content) > 0 {
		set(root, "$defs", shared)
	}
	for _, change := range slices.Sorted(maps.Keys(c.changes)) {
		notes = append(notes, change+": "+strings.Join(c.changes[change], ", "))
	}
	return root, notes, nil
}

// link inlines each definition that is used once, and returns the others for $defs. A recursive definition has at least two uses.
func (c *converter) link() *yaml.Node {
	shared := mapping()
	for _, d := range c.definitions {
		if d.uses == 1 {
			*d.use = *d.body
			continue
		}
		name := d.name
		for i := 2; member(shared, name) != nil; i++ {
			name = d.name + strconv.Itoa(i)
		}
		set(shared, name, d.body)
		*d.use = *mapping("$ref", "#/$defs/"+name)
	}
	return shared
}

func (c *converter) fail(at string, err error) {
	if c.err == nil && err != nil {
		c.err = fmt.Errorf("schema of %.200q: %w", at, err)
	}
}

func (c *converter) note(change, at string) {
	if !slices.Contains(c.changes[change], at) {
		c.changes[change] = append(c.changes[change], at)
	}
}

func (c *converter) loosen(change, at string) {
	c.loosened++
	c.note(change, at)
}

// reference converts a subschema. inherited names the fields that other schemas of the same value make read-only.
func (c *converter) reference(ref *openapi3.SchemaRef, at string, inherited []string) *yaml.Node {
	s := valueOf(ref)
	readOnly := readOnlyNames(s)
	affected := slices.ContainsFunc(inherited, func(name string) bool {
		return !slices.Contains(readOnly, name) && slices.ContainsFunc(parts(s, branches), func(p *openapi3.Schema) bool {
			return p.Properties[name] != nil || slices.Contains(p.Required, name)
		})
	})
	if ref == nil || ref.Ref == "" || affected {
		return c.schema(s, at, append(readOnly, inherited...))
	}
	if ref.Value == nil {
		c.fail(at, fmt.Errorf("$ref %q leads to no schema", ref.Ref))
	}
	d := c.bySchema[s]
	if d == nil {
		d = &definition{name: cmp.Or(identifier(path.Base(ref.Ref), maxToolName), "schema"), use: mapping()}
		c.bySchema[s], c.definitions = d, append(c.definitions, d)
		before := c.loosened
		d.body = c.schema(s, at, readOnly)
		d.loosened = c.loosened > before
	}
	if d.loosened {
		c.loosened++
	}
	d.uses++
	return d.use
}

// weight counts the schemas that a validator applies to one value. Each use of a shared one counts.
func (c *converter) weight(s *openapi3.Schema) int {
	if c.weights[s] == 0 {
		c.weights[s] = 1
		total := 1
		for _, ref := range append(branches(s), s.Not, s.If) {
			if ref != nil {
				total = min(total+c.weight(valueOf(ref)), maxSchemas+1)
			}
		}
		c.weights[s] = total
	}
	return c.weights[s]
}

func (c *converter) check(s *openapi3.Schema) error {
	switch {
	case c.count > maxSchemas || c.depth > maxDepth || c.weight(s) > maxSchemas:
		return fmt.Errorf("exceeds the limit of %d schemas or %d levels", maxSchemas, maxDepth)
	case s.DynamicRef != "":
		return errors.New("$dynamicRef is not supported")
	}
	for _, ref := range branches(s) {
		if ref != nil && slices.Contains(parts(valueOf(ref), branches), s) {
			return errors.New("includes itself through allOf, oneOf or anyOf, so no validation would end")
		}
	}
	return unresolved(s.Extensions)
}

func (c *converter) schema(s *openapi3.Schema, at string, readOnly []string) *yaml.Node {
	c.count++
	c.depth++
	defer func() { c.depth-- }()
	c.fail(at, c.check(s))
	n := mapping()
	if c.err != nil {
		return n
	}
	if s.Always != nil {
		return boolean(*s.Always)
	}
	own := c.translate(*s, at, readOnly)
	marshaled, err := own.MarshalYAML()
	values, ok := marshaled.(map[string]any)
	if !ok {
		c.fail(at, cmp.Or(err, errors.New("the parser returned no keywords")))
	}
	for key := range strings.FieldsSeq(keywords) {
		if values[key] == nil {
			continue
		}
		before := c.loosened
		value := c.keyword(key, values[key], at, readOnly)
		loosened := c.loosened > before
		switch {
		case value == nil:
		case loosened && (key == "not" || key == "if"):
			c.fail(at, fmt.Errorf("%q depends on a constraint that cannot be checked", key))
		case key == "oneOf" && (loosened || s.Discriminator != nil):
			// Convert oneOf to anyOf. A constraint or discriminator that may have told the alternatives apart was
			// dropped, so a valid value could match two.
			c.loosen("Several alternatives of oneOf may match", at)
			if len(s.AnyOf) == 0 {
				set(n, "anyOf", value)
			} else {
				add(n, "allOf", set(mapping(), "anyOf", value))
			}
		default:
			set(n, key, value)
		}
	}
	if own.Nullable {
		return set(mapping(), "anyOf", sequence(n, mapping("type", openapi3.TypeNull)))
	}
	return n
}

// translate rewrites the OpenAPI keywords that JSON Schema or its Go validator lacks. Where possible, it replaces Nullable by
// adding "null" to the schema's types. Otherwise Nullable stays set in the result.
func (c *converter) translate(s openapi3.Schema, at string, readOnly []string) openapi3.Schema {
	s.Description = shorten(s.Description, fieldTextLimit)
	if _, err := regexp.Compile(s.Pattern); err != nil {
		c.loosen("Patterns that Go cannot compile are not checked", at)
		s.Pattern = ""
	}
	s.Min, s.ExclusiveMin = exclusive(s.Min, s.ExclusiveMin)
	s.Max, s.ExclusiveMax = exclusive(s.Max, s.ExclusiveMax)
	switch {
	case !s.Nullable:
	case !c.version30:
		c.note("nullable has no effect in OpenAPI 3.1", at)
		s.Nullable = false
	case s.Type != nil && len(s.Enum) == 0 && len(parts(&s, branches)) == 1:
		s.Type, s.Nullable = new(append(slices.Clone(*s.Type), openapi3.TypeNull)), false
	}
	s.Properties = maps.Clone(s.Properties)
	s.Required = slices.Compact(slices.Sorted(slices.Values(s.Required)))
	for _, name := range slices.Sorted(slices.Values(readOnly)) {
		if s.Properties[name] != nil || slices.Contains(s.Required, name) {
			c.loosen("Read-only fields are left out", at+"/"+name)
			delete(s.Properties, name)
			s.Required = slices.DeleteFunc(s.Required, func(r string) bool { return r == name })
		}
	}
	return s
}

// exclusive converts the flag of OpenAPI 3.0 to a bound.
func exclusive(inclusive *float64, b openapi3.ExclusiveBound) (*float64, openapi3.ExclusiveBound) {
	if b.Bool != nil && *b.Bool {
		return nil, openapi3.ExclusiveBound{Value: inclusive}
	}
	return inclusive, openapi3.ExclusiveBound{Value: b.Value}
}

// keyword converts the value of a keyword, or returns nil to drop it.
func (c *converter) keyword(key string, value any, at string, readOnly []string) *yaml.Node {
	switch v := value.(type) {
	case *openapi3.SchemaRef:
		if key == "then" || key == "else" {
			return c.reference(v, at, readOnly)
		}
		return c.reference(v, at, nil)
	case *openapi3.BoolSchema:
		if v.Has != nil {
			return boolean(*v.Has)
		}
		return c.reference(v.Schema, at+"/*", nil)
	case openapi3.SchemaRefs:
		if key == "prefixItems" {
			readOnly = nil
		}
		n := sequence()
		for _, ref := range v {
			n.Content = append(n.Content, c.reference(ref, at, readOnly))
		}
		return n
	case openapi3.Schemas:
		n := mapping()
		for _, name := range slices.Sorted(maps.Keys(v)) {
			n.Content = append(n.Content, text(name), c.reference(v[name], at+"/"+name, nil))
		}
		return n
	}
	data, err := json.Marshal(value)
	if err == nil {
		value = nil
		err = json.Unmarshal(data, &value)
	}
	c.fail(at, err)
	n := constant(value)
	if n == nil {
		c.loosen("Keywords with a number beyond 2^53 are left out", at+" ("+key+")")
	}
	return n
}

// constant converts decoded JSON. It returns nil if the parser may have rounded an integer in it.
func constant(value any) *yaml.Node {
	n := literal("null")
	switch v := value.(type) {
	case string:
		return text(v)
	case bool:
		return boolean(v)
	case float64:
		if math.Abs(v) >= 1<<53 {
			return nil
		}
		return literal(strconv.FormatFloat(v, 'f', -1, 64))
	case []any:
		n = sequence()
		for _, item := range v {
			n.Content = append(n.Content, constant(item))
		}
	case map[string]any:
		n = mapping()
		for _, key := range slices.Sorted(maps.Keys(v)) {
			n.Content = append(n.Content, text(key), constant(v[key]))
		}
	}
	if slices.Contains(n.Content, nil) {
		return nil
	}
	return n
}
