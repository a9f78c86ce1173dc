package toolimport_test

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/internal/tool/toolimport"
	"github.com/leasehold/leasehold/pkg/tools"
)

// api describes a document with one operation. Each field is YAML in flow style, and @ begins the name of a schema.
type api struct{ version, server, path, method, operation, schemas, scheme string }

func (a api) convert(t *testing.T, o toolimport.Options) ([]byte, error) {
	t.Helper()
	content := fmt.Sprintf("openapi: %s\nservers: [{url: %q}]\npaths: {%q: {%s: {operationId: op, %s}}}\ncomponents: {schemas: {%s}, securitySchemes: {HOME: %s}}",
		cmp.Or(a.version, "3.0.3"), cmp.Or(a.server, "https://a.example"), cmp.Or(a.path, "/a"), cmp.Or(a.method, "post"),
		a.operation, a.schemas, cmp.Or(a.scheme, "{type: http, scheme: bearer}"))
	doc, err := toolimport.Load(write(t, strings.ReplaceAll(content, "@", "#/components/schemas/")))
	if err != nil {
		return nil, err
	}
	return doc.Import([]string{"op"}, o)
}

func body(schema string) string {
	return "requestBody: {content: {application/json: {schema: " + schema + "}}}"
}

func form(media string) string {
	return "requestBody: {content: {application/x-www-form-urlencoded: {" + media + "}}}"
}

func parameter(fields string) string { return "parameters: [{required: true, " + fields + "}]" }

func TestEntryIsPrintedCompactly(t *testing.T) {
	t.Parallel()
	got := must(must(toolimport.Load("testdata/shop-3.0.yaml")).Import([]string{"refund", "search", "message"}, toolimport.Options{Prefix: "shop"}))
	if string(got) != string(must(os.ReadFile("testdata/shop.golden"))) {
		t.Errorf("testdata/shop.golden differs from:\n%s", got)
	}
}

func TestBodySchemaKeepsItsMeaning(t *testing.T) {
	t.Parallel()
	// accepts and refuses are bodies, separated by spaces.
	for name, c := range map[string]struct{ version, schema, schemas, accepts, refuses, note string }{
		"misspelt field":     {schema: `{properties: {a: {}}}`, accepts: `{"a":1}`, refuses: `{"b":1}`},
		"composed":           {schema: `{allOf: [{properties: {a: {}}}, {properties: {b: {}}}]}`, accepts: `{"a":1,"b":1}`, refuses: `{"c":1}`},
		"open":               {schema: `{properties: {a: {}}, additionalProperties: true}`, accepts: `{"b":1}`, note: "any name"},
		"undefined required": {schema: `{required: [b], properties: {a: {}}}`, accepts: `{"b":1}`, refuses: `{}`},
		"nullable":           {schema: `{type: string, nullable: true}`, accepts: `null "a"`, refuses: `1`},
		"nullable reference": {schema: `{nullable: true, allOf: [{$ref: "@A"}]}`, schemas: `A: {type: string}`, accepts: `null "a"`, refuses: `1`},
		"nullable in 3.1":    {version: "3.1.0", schema: `{type: string, nullable: true}`, refuses: `null`, note: "no effect in OpenAPI 3.1: body"},
		"null constant":      {version: "3.1.0", schema: `{const: null}`, accepts: `null`, refuses: `1`},
		"sibling in 3.1":     {version: "3.1.0", schema: `{$ref: "@A", maximum: 2}`, schemas: `A: {minimum: 2}`, accepts: `2`, refuses: `1 3`},
		"sibling in 3.0":     {schema: `{$ref: "@A", maximum: 2}`, schemas: `A: {minimum: 2}`, accepts: `3`, refuses: `1`},
		"exclusive flags":    {schema: `{minimum: 1, exclusiveMinimum: true, maximum: 2, exclusiveMaximum: false}`, accepts: `2`, refuses: `1 3`},
		"large number":       {schema: `{enum: [9007199254740993]}`, accepts: `9007199254740993`, note: "2^53 are left out: body (enum)"},
		"YAML lookalikes":    {schema: `{properties: {"<<": {enum: ["1e999", "null", 007, "a,\nb"]}}}`, accepts: `{"<<":"1e999"} {"<<":"007"} {"<<":"a,\nb"}`, refuses: `{"<<":null}`},
		"lookahead":          {schema: `{pattern: "(?!a)", maxLength: 1}`, accepts: `"b"`, refuses: `"bb"`, note: "not checked: body"},
		"lookahead in oneOf": {schema: `{oneOf: [{pattern: "^(?!a)"}, {pattern: "^a"}]}`, accepts: `"a" "b"`, note: "oneOf may match: body"},
		"oneOf":              {schema: `{oneOf: [{minimum: 2}, {maximum: 2}]}`, accepts: `1 3`, refuses: `2`},
		"reference to properties": {
			schema: `{properties: {$ref: "@P"}}`, schemas: `P: {a: {type: object, properties: {$ref: "@P"}}}`,
			accepts: `{"a":{"a":{}}}`, refuses: `{"a":{"a":1}}`,
		},
		"recursion": {
			version: "3.1.0", schema: `{$ref: "@A"}`, schemas: `A: {type: array, items: {$ref: "@A", description: child}}`,
			accepts: `[[[[]]]]`, refuses: `[[[[1]]]]`,
		},
		"read-only in another part": {
			schema: `{allOf: [{$ref: "@A"}, {$ref: "@B"}]}`, schemas: `A: {properties: {id: {readOnly: true}, a: {}}}, B: {required: [id, a]}`,
			accepts: `{"a":1}`, refuses: `{} {"a":1,"id":1}`, note: "left out: body/id",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t)
			section := must(api{version: c.version, server: s.url, operation: body(c.schema), schemas: c.schemas}.convert(t, toolimport.Options{}))
			_, schema := s.load(t, section)
			for want, bodies := range map[bool]string{true: c.accepts, false: c.refuses} {
				for b := range strings.FieldsSeq(bodies) {
					if err := schemas.Check(schema, []byte(`{"body":`+b+`}`)); (err == nil) != want {
						t.Errorf("body %s: %v\n%s", b, err, section)
					}
				}
			}
			if !strings.Contains(string(section), c.note) {
				t.Errorf("no comment %q in\n%s", c.note, section)
			}
		})
	}
}

func TestRefusalNamesItsCause(t *testing.T) {
	t.Parallel()
	const secured = "security: [{HOME: []}]"
	for want, a := range map[string]api{
		`openapi is "3.3.0"`:          {version: "3.3.0"},
		`--base-url`:                  {server: "/v1"},
		`open variables`:              {server: "https://a.example/${run_id}"},
		`"TRACE" is not`:              {method: "trace"},
		`"run_id" is not defined`:     {path: "/${run_id}"},
		`unmatched brace`:             {path: "/${a{b}}"},
		`"a": style "matrix"`:         {path: "/{a}", operation: parameter("name: a, in: path, style: matrix")},
		`"a": an array or object`:     {path: "/{a}", operation: parameter("name: a, in: path, schema: {type: array}")},
		`cookie parameter "a"`:        {operation: parameter("name: a, in: cookie")},
		`"a}${key": its name`:         {operation: parameter(`name: "a}${key", in: query`)},
		`"a": style form does not`:    {operation: parameter("name: a, in: query, schema: {type: array, items: {type: object}}")},
		`"a": content is supported`:   {operation: parameter("name: a, in: header, content: {text/plain: {}}")},
		`not "multipart/form-data"`:   {operation: "requestBody: {content: {multipart/form-data: {}}}"},
		`a form must be an object`:    {operation: form("schema: {type: string}")},
		`"a": contentType "text/xml"`: {operation: form("schema: {properties: {a: {type: object}}}, encoding: {a: {contentType: text/xml}}")},
		`body/a is JSON text`:         {operation: form("schema: {properties: {a: {type: object}, b: {type: array}}}, encoding: {b: {explode: false}}")},
		`fields of any name`:          {operation: form("schema: {additionalProperties: true, properties: {b: {type: array}}}, encoding: {b: {explode: false}}")},
		`schemas/Gone" is not`:        {operation: body(`{$ref: "@Gone"}`)},
		`exactly one definition`:      {operation: body(`{$ref: "@A"}`), schemas: `A: {}, A: {}`},
		`type: is defined twice`:      {operation: body(`{type: string, type: number}`)},
		`includes itself`:             {operation: body(`{$ref: "@A"}`), schemas: `A: {allOf: [{$ref: "@A"}]}`},
		`schemas/Loop`:                {operation: body(`{$ref: "@Loop"}`), schemas: `Loop: {$ref: "@Loop"}`},
		`100 levels`:                  {operation: body(strings.Repeat("{items: ", 101) + "{}" + strings.Repeat("}", 101))},
		`api.yaml: cannot construct`:  {operation: body(`{required: true}`)},
		`$dynamicRef`:                 {version: "3.1.0", operation: body(`{$dynamicRef: "#a"}`)},
		`"not" depends`:               {operation: body(`{not: {pattern: "(?!a)"}}`)},
		`/properties/body/type`:       {operation: body(`{type: file}`)},
		`"HOME": type "http digest"`:  {operation: secured, scheme: "{type: http, scheme: digest}"},
		`"HOME": its name`:            {operation: secured, scheme: `{type: apiKey, in: cookie, name: "${key}"}`},
	} {
		if section, err := a.convert(t, toolimport.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s\n%s", err, want, section)
		}
	}
}

func TestExternalReferenceIsNotFollowed(t *testing.T) {
	t.Parallel()
	s := newService(t)
	for _, target := range []string{s.url + "/schema.json", write(t, "type: string")} {
		ref := fmt.Sprintf("{$ref: %q}", target)
		for _, operation := range []string{body(ref), "requestBody: " + ref, "parameters: [" + ref + "]"} {
			if _, err := (api{operation: operation}).convert(t, toolimport.Options{}); err == nil || !strings.Contains(err.Error(), target) {
				t.Errorf("%s: %v", operation, err)
			}
		}
		if _, err := (api{operation: "responses: {default: " + ref + "}"}).convert(t, toolimport.Options{}); err != nil {
			t.Errorf("a reference that the request does not need: %v", err)
		}
	}
	if len(s.requests) > 0 {
		t.Error("the reference was fetched")
	}
}

func TestDocumentTextStaysText(t *testing.T) {
	t.Parallel()
	s := newService(t)
	section := must(api{server: s.url, path: "/${operation_id}", operation: `security: [{HOME: []}], description: "${key}\nexpose: true",
  parameters: [{name: operation_id, in: path}, {name: "a}${operation_id", in: query, explode: false}], ` +
		body(`{properties: {"a\nb: [\u2028\e": {readOnly: true}}}`)}.convert(t, toolimport.Options{}))
	tool, _ := s.load(t, section)
	r := must(s.send(t, tool, []byte(`{"path":{"operation_id":"mine"},"query":{"a":"b"}}`)))
	if r.RequestURI != "/%24mine" || strings.Contains(string(section), "HOME") || !strings.Contains(string(section), `"a}${operation_id" is left out`) {
		t.Errorf("sent %s with\n%s", r.RequestURI, section)
	}
}

func TestObjectInFormIsJSONText(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := api{server: s.url, operation: form("schema: {properties: {a: {type: object}, b: {type: array, items: {type: object}}}}")}
	tool, _ := s.load(t, must(a.convert(t, toolimport.Options{})))
	if r := must(s.send(t, tool, []byte(`{"body":{"a":{"x":1},"b":[{},{}]}}`))); string(r.body) != "a=%7B%22x%22%3A1%7D&b=%7B%7D&b=%7B%7D" {
		t.Errorf("sent %s", r.body)
	}
}

func TestOnlyAPresetRaisesTheClassAndOwnsTheKey(t *testing.T) {
	t.Parallel()
	s := newService(t)
	for _, c := range []struct{ preset, in, name, method, body string }{
		{"stripe", "header", "idempotency-key", "get", ""},
		{"stripe", "header", "Idempotency-Key", "post", form("")},
		{"ietf", "header", "Idempotency-Key", "put", body("{}")},
		{"aws", "query", "ClientToken", "post", ""},
		{"aip-155", "query", "request_id", "delete", ""},
	} {
		a := api{server: s.url, method: c.method, operation: parameter("name: "+c.name+", in: "+c.in) + ", " + c.body}
		tool, _ := s.load(t, must(a.convert(t, toolimport.Options{})))
		if tool.Capabilities.Class != tools.ClassNone || tool.Capabilities.ReadOnly {
			t.Errorf("%s without a preset: %+v", c.method, tool.Capabilities)
		}
		tool, schema := s.load(t, must(a.convert(t, toolimport.Options{Preset: c.preset, MaxRequest: time.Minute})))
		r := must(s.send(t, tool, []byte(`{}`)))
		if tool.Capabilities.Class != tools.ClassIdempotencyKey || len(schema.Required) > 0 || r.Header.Get(c.name)+r.URL.Query().Get(c.name) == "" {
			t.Errorf("%s: class %s, requires %v, sent %s %v", c.preset, tool.Capabilities.Class, schema.Required, r.URL, r.Header)
		}
	}
}

// The parser accepts null in most places, and leaves a nil pointer there.
func TestNullAnywhereCausesNoPanic(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"testdata/shop-3.0.yaml", "testdata/files-3.1.yaml"} {
		root := must(document.Load(file))
		for queue := []*yaml.Node{root}; len(queue) > 0; queue = queue[1:] {
			n, saved := queue[0], *queue[0]
			if n.Kind == yaml.ScalarNode {
				continue
			}
			*n = yaml.Node{Kind: yaml.ScalarNode, Value: "null"}
			if doc, err := toolimport.Load(write(t, string(must(document.JSON(root))))); err == nil {
				for _, op := range doc.Operations {
					doc.Import([]string{op.ID}, toolimport.Options{})
				}
			}
			*n = saved
			queue = append(queue, n.Content...)
		}
	}
}
