package toolimport

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// field is a parameter or a member of a form.
type field struct {
	name     string
	schema   *openapi3.Schema
	required bool
	style    string
	explode  bool
	// asJSON marks objects that are sent as JSON text. The HTTP tool does that only for a setting that entry.spread writes.
	asJSON bool
}

func placeholder(required bool, path ...string) string {
	s := "${?request"
	if required {
		s = "${request"
	}
	for _, name := range path {
		s += "/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(name)
	}
	return s + "}"
}

// checkName refuses a name that could end one placeholder and begin another.
func checkName(name string) error {
	if name == "" || strings.ContainsAny(name, "{}") {
		return errors.New("its name is empty or contains a brace")
	}
	return nil
}

// parameterField sets required even if it fails.
func parameterField(p *openapi3.Parameter) (field, error) {
	f := field{name: p.Name, schema: withoutNull(valueOf(p.Schema)), required: p.Required || p.In == openapi3.ParameterInPath}
	for contentType, media := range p.Content {
		f.schema, f.asJSON = withoutNull(valueOf(cmp.Or(media, &openapi3.MediaType{}).Schema)), true
		if len(p.Content) > 1 || p.In != openapi3.ParameterInQuery || encodingOf(contentType) < suffixJSON || !hasType(f.schema, openapi3.TypeObject) {
			return f, errors.New("content is supported only for a JSON object in the query")
		}
	}
	f.schema.Description = cmp.Or(p.Description, f.schema.Description)
	f.schema.Deprecated = f.schema.Deprecated || p.Deprecated
	method, err := p.SerializationMethod()
	if err != nil {
		return f, err
	}
	f.style, f.explode = method.Style, method.Explode
	switch p.In {
	case openapi3.ParameterInQuery:
		return f, f.check(queryStyles()...)
	case openapi3.ParameterInHeader:
	case openapi3.ParameterInPath:
		if isStructured(f.schema) {
			return f, errors.New("an array or object in a path is not supported")
		}
		if f.schema.Type.Is(openapi3.TypeString) {
			f.schema.MinLength = max(f.schema.MinLength, 1)
		}
	default:
		return f, errors.New("a tool sends only path, query and header parameters")
	}
	return f, f.check(openapi3.SerializationSimple)
}

func formField(name string, schema *openapi3.Schema, enc *openapi3.Encoding) (field, error) {
	method := enc.SerializationMethod()
	f := field{name: name, schema: withoutNull(schema), style: method.Style, explode: method.Explode}
	// Without a style the content type decides, which is JSON for objects by default.
	if enc == nil || enc.Style == "" && enc.Explode == nil {
		isObject := hasType(schema, openapi3.TypeObject)
		f.asJSON = isObject || isNested(schema)
		if enc != nil && enc.ContentType != "" && (encodingOf(enc.ContentType) >= suffixJSON) != isObject {
			return f, fmt.Errorf("contentType %q is not supported for its type", enc.ContentType)
		}
	}
	return f, f.check(queryStyles()...)
}

func queryStyles() []string {
	return []string{
		openapi3.SerializationForm, openapi3.SerializationSpaceDelimited,
		openapi3.SerializationPipeDelimited, openapi3.SerializationDeepObject,
	}
}

func (f field) check(styles ...string) error {
	if !slices.Contains(styles, f.style) {
		return fmt.Errorf("style %q is not supported", f.style)
	}
	if isNested(f.schema) && !f.asJSON && f.style != openapi3.SerializationDeepObject {
		return fmt.Errorf("style %s does not define nested arrays and objects", f.style)
	}
	return checkName(f.name)
}

// canSpread reports whether entry.spread, which sends all fields through one setting, would encode each as the OpenAPI document requires.
func canSpread(fields []field) bool {
	for _, f := range fields {
		repeatsName := f.style == openapi3.SerializationForm && f.explode && !hasType(f.schema, openapi3.TypeObject)
		if !isScalar(f.schema) && !f.asJSON && !repeatsName {
			return false
		}
	}
	return true
}
