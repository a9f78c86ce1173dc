package toolimport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// request maps the members path, query, headers and body of a call to the HTTP request.
func (e *entry) request() error {
	base, err := e.server()
	if err != nil {
		return err
	}
	path, variables, err := pathTemplate(e.Path)
	if err != nil {
		return err
	}
	set(e.config, "url", text(strings.TrimRight(base.String(), "/")+path))
	if err := e.authenticate(base); err != nil {
		return err
	}
	if err := e.parameters(variables); err != nil {
		return err
	}
	if err := e.body(); err != nil {
		return fmt.Errorf("request body: %w", err)
	}
	return nil
}

var variablePattern = regexp.MustCompile(`\{[^{}]+\}`)

func (e *entry) server() (*url.URL, error) {
	raw := e.BaseURL
	servers := e.spec.Servers
	if raw == "" && len(servers) > 0 && servers[0] != nil {
		raw = variablePattern.ReplaceAllStringFunc(servers[0].URL, func(name string) string {
			if v := servers[0].Variables[strings.Trim(name, "{}")]; v != nil {
				return v.Default
			}
			return name
		})
	}
	base, err := url.Parse(raw)
	if err != nil || base.Host == "" || base.Scheme == "" || strings.ContainsAny(raw, "{}?#") {
		return nil, errors.New("the server must be an absolute URL without a query or open variables, such as --base-url https://api.example/v1")
	}
	return base, nil
}

// pathTemplate replaces the variables of a path with placeholders, and returns their names.
func pathTemplate(path string) (template string, variables []string, _ error) {
	if !strings.HasPrefix(path, "/") || strings.ContainsAny(variablePattern.ReplaceAllString(path, ""), "{}?#") {
		return "", nil, fmt.Errorf("path %q must begin with a slash, and have no query, fragment or unmatched brace", path)
	}
	// A dollar sign before a placeholder would turn it into text.
	template = variablePattern.ReplaceAllStringFunc(strings.ReplaceAll(path, "${", "%24{"), func(name string) string {
		name = strings.Trim(name, "{}")
		variables = append(variables, name)
		return placeholder(true, "path", name)
	})
	if _, err := url.Parse(variablePattern.ReplaceAllString(path, "x")); err != nil {
		return "", nil, fmt.Errorf("path: %w", err)
	}
	return template, variables, nil
}

func (e *entry) parameters(variables []string) error {
	for _, name := range []string{"Accept", "Authorization", "Content-Length", "Content-Type", "Host", "X-Operation-Id", "X-Run-Id"} {
		e.reserved = append(e.reserved, location{openapi3.ParameterInHeader, name})
	}
	fields := map[string][]field{}
	var seen []location
	for _, ref := range slices.Concat(e.op.Parameters, e.item.Parameters) { // the operation's own take precedence
		if ref == nil || ref.Value == nil {
			return errors.New("a parameter is empty")
		}
		p := ref.Value
		if err := unresolved(p.Extensions); err != nil {
			return fmt.Errorf("parameter: %w", err)
		}
		at := location{p.In, p.Name}
		if slices.ContainsFunc(seen, at.equal) {
			continue
		}
		seen = append(seen, at)
		f, err := parameterField(p)
		switch {
		case slices.ContainsFunc(e.reserved, at.equal):
			e.note("The %s parameter %q is left out: it belongs to the tool's configuration.", p.In, p.Name)
		case p.In == openapi3.ParameterInPath && !slices.Contains(variables, p.Name):
			e.note("The path parameter %q is left out: the path does not have it.", p.Name)
		case err == nil:
			fields[p.In] = append(fields[p.In], f)
			e.noteReserved(p.Name, p.AllowReserved)
		case f.required:
			return fmt.Errorf("%s parameter %q: %w", p.In, p.Name, err)
		default:
			e.note("The optional %s parameter %q is left out: %v.", p.In, p.Name, err)
		}
	}
	for _, name := range variables {
		if !slices.Contains(seen, location{openapi3.ParameterInPath, name}) {
			return fmt.Errorf("path parameter %q is not defined", name)
		}
	}
	query, headers := fields[openapi3.ParameterInQuery], fields[openapi3.ParameterInHeader]
	e.addGroup("path", fields[openapi3.ParameterInPath])
	e.addGroup("query", query)
	e.addGroup("headers", headers)
	if len(query) > 0 && canSpread(query) {
		e.spread("params", "query")
	} else if err := e.list("params", "query", query); err != nil {
		return err
	}
	return e.list("headers", "headers", headers)
}

func (e *entry) noteReserved(name string, allowReserved bool) {
	if allowReserved {
		e.note("%q has allowReserved, but its value is percent-encoded like any other: give it unencoded.", name)
	}
}

func (l location) equal(other location) bool {
	return l == other || l.in == other.in && l.in == openapi3.ParameterInHeader && strings.EqualFold(l.name, other.name)
}

func (e *entry) addGroup(name string, fields []field) {
	if len(fields) == 0 {
		return
	}
	group := closedObject()
	for _, f := range fields {
		addProperty(group, f.name, f.schema, f.required)
	}
	addProperty(e.input, name, group, len(group.Required) > 0)
}

// spread adds one item without a name to a list in the tool's config, such as "params". group names an object in the
// call's input, such as "query". The item sends every member of that object under the member's own name.
func (e *entry) spread(list, group string) {
	add(e.config, list, mapping("value", placeholder(slices.Contains(e.input.Required, group), group), "style", openapi3.SerializationForm))
}

// list sends each member of a group with an entry of its own.
func (e *entry) list(list, group string, fields []field) error {
	for _, f := range fields {
		if f.asJSON {
			return fmt.Errorf("%s/%s is JSON text, which cannot be combined with fields in other styles", group, f.name)
		}
		n := mapping("name", f.name, "value", placeholder(f.required && slices.Contains(e.input.Required, group), group, f.name))
		if !isScalar(f.schema) {
			set(n, "style", text(f.style))
			if f.explode != (f.style == openapi3.SerializationForm) {
				set(n, "explode", boolean(f.explode))
			}
		}
		add(e.config, list, n)
	}
	return nil
}

func (e *entry) body() error {
	if e.Preset == "stripe" { // this preset would send a form by default
		set(e.config, "content_type", text(jsonType))
	}
	body := &openapi3.RequestBody{}
	if e.op.RequestBody != nil {
		body = cmp.Or(e.op.RequestBody.Value, body)
	}
	if err := unresolved(body.Extensions); err != nil {
		return err
	}
	reads := e.Method == http.MethodGet || e.Method == http.MethodHead
	if len(body.Content) == 0 {
		if !reads && e.Method != http.MethodDelete {
			// The operation takes no body. Without a template, the tool would send the call's whole input as the body.
			// This optional placeholder is always empty, because the input schema has no member "body".
			set(e.config, "body", text(placeholder(false, "body")))
		}
		return nil
	}
	types := slices.Sorted(maps.Keys(body.Content))
	contentType := preferredType(types)
	if encodingOf(contentType) == unsupported {
		return fmt.Errorf("a tool sends JSON or a urlencoded form, not %q", strings.Join(types, ", "))
	}
	if len(types) > 1 {
		e.note("The body is sent as %s. The document lists %s.", contentType, strings.Join(types, ", "))
	}
	media := cmp.Or(body.Content[contentType], &openapi3.MediaType{})
	schema, closed := closeBody(valueOf(media.Schema))
	if strings.HasPrefix(contentType, jsonPatchType) && schema.Type.Is(openapi3.TypeObject) && len(propertiesOf(schema)) == 0 {
		schema = openapi3.NewArraySchema().WithItems(openapi3.NewObjectSchema())
		e.note("The body is a JSON Patch, which is a list, although the document declares an object.")
	}
	if !closed && hasType(schema, openapi3.TypeObject) {
		e.note("The body takes fields of any name, so a misspelt one is not refused.")
	}
	addProperty(e.input, "body", schema, body.Required)
	if encodingOf(contentType) == urlencoded {
		remove(e.config, "content_type")
		return e.form(schema, media, closed)
	}
	if contentType != jsonType && encodingOf(contentType) != wildcard {
		set(e.config, "content_type", text(contentType))
	}
	set(e.config, "body", text(placeholder(body.Required, "body")))
	return nil
}

func (e *entry) form(schema *openapi3.Schema, media *openapi3.MediaType, closed bool) error {
	if isScalar(schema) || hasType(schema, openapi3.TypeArray) {
		return errors.New("a form must be an object")
	}
	schema.Type, schema.Nullable = &openapi3.Types{openapi3.TypeObject}, false
	if slices.Contains(e.input.Required, "body") && len(schema.Required) == 0 {
		schema.MinProps = max(schema.MinProps, 1) // an empty form is no body
	}
	var fields []field
	properties := propertiesOf(schema)
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if isReadOnly(valueOf(properties[name])) {
			continue
		}
		f, err := formField(name, valueOf(properties[name]), media.Encoding[name])
		if err != nil {
			return fmt.Errorf("form field %q: %w", name, err)
		}
		if !isScalar(f.schema) && !isStructured(f.schema) && len(f.schema.Enum) == 0 && media.Encoding[name] == nil {
			// The service may want an array as JSON or as a repeated field.
			f.schema.Type, f.asJSON = &openapi3.Types{openapi3.TypeString, openapi3.TypeNumber, openapi3.TypeBoolean, openapi3.TypeObject}, true
			e.note("The form field %q has no type. An object is sent as JSON; give an array as text.", name)
		}
		e.noteReserved(name, media.Encoding[name] != nil && media.Encoding[name].AllowReserved)
		f.required = slices.Contains(schema.Required, name)
		fields = append(fields, f)
		if schema.Properties[name] != nil {
			schema.Properties[name] = f.schema.NewRef()
		}
	}
	if canSpread(fields) {
		e.spread("form", "body")
		return nil
	}
	if !closed {
		return errors.New("a form cannot have both fields of any name and fields with their own encoding")
	}
	return e.list("form", "body", fields)
}
