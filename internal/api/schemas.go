package api

import (
	"cmp"
	_ "embed" // for schemas.json
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
)

// schemaDocs has what reflection cannot see of the API's Go types: their comments and constants.
// `go test ./internal/api -run TestSchemaDocs -update` writes it.
//
//go:embed schemas.json
var schemaDocs []byte

// typeDoc describes a Go type. Fields has the descriptions of a struct's properties, and Values the
// constants of a string type.
type typeDoc struct {
	Doc    string            `json:"doc,omitempty"`
	Fields map[string]string `json:"fields,omitempty"`
	Values []string          `json:"values,omitempty"`
}

const schemaPrefix = "#/components/schemas/"

// describeSchemas adds descriptions to the OpenAPI component schemas. It also moves each enum in a response into a
// named component. An enum is a string type with constants, or a field with the struct tag "enum".
func describeSchemas(api *huma.OpenAPI) error {
	var docs map[string]typeDoc
	if err := json.Unmarshal(schemaDocs, &docs); err != nil {
		return fmt.Errorf("api: read schemas.json: %w", err)
	}
	registry := api.Components.Schemas
	components, requests := registry.Map(), requestSchemas(api)
	components["ErrorModel"].Properties["type"] = withEnum(&huma.Schema{
		Type: huma.TypeString, Format: "uri", Default: "about:blank", Description: "What the error proves. Later releases may add types.",
	}, problemTypes())
	components["ErrorModel"].Description = "The body of an error response, as in RFC 9457."
	components["ErrorDetail"].Description = "A problem with one part of a request."
	// A client sends these items back as it got them, perhaps from a later release.
	components["DecisionItem"].AdditionalProperties = nil
	for name, s := range maps.Clone(components) {
		t := registry.TypeFromRef(schemaPrefix + name)
		s.Description = cmp.Or(s.Description, docs[t.String()].Doc)
		// huma forbids unknown members everywhere, but a later release may add some to a response.
		if !requests[s] && s.AdditionalProperties == false {
			s.AdditionalProperties = nil
		}
		for _, f := range reflect.VisibleFields(t) {
			key := jsonName(f)
			p := s.Properties[key]
			if p == nil || p.Ref != "" { // OpenAPI 3.0 allows nothing beside a reference
				continue
			}
			p.Description = cmp.Or(p.Description, docs[t.String()].Fields[key])
			// Add no enum to a request's schema. huma validates requests by it, and would refuse values that it accepts today.
			if requests[s] {
				continue
			}
			enumName := name + f.Name
			if enum := docs[f.Type.String()]; enum.Values != nil {
				enumName, p = f.Type.Name(), withEnum(&huma.Schema{Type: huma.TypeString, Description: enum.Doc}, enum.Values)
			}
			if p.Enum != nil {
				components[enumName], s.Properties[key] = p, &huma.Schema{Ref: schemaPrefix + enumName}
			}
		}
	}
	withEnum(components["Class"], []string{""}) // a tool that appears in the ledger but is not configured has an empty class
	return nil
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return cmp.Or(name, f.Name)
}

func withEnum(s *huma.Schema, values []string) *huma.Schema {
	for _, v := range values {
		s.Enum = append(s.Enum, v)
	}
	return s
}

// requestSchemas returns the schemas that occur in a request body.
func requestSchemas(api *huma.OpenAPI) map[*huma.Schema]bool {
	var queue []*huma.Schema
	for _, path := range api.Paths {
		for _, op := range []*huma.Operation{path.Post, path.Put, path.Patch, path.Delete} {
			if op != nil && op.RequestBody != nil {
				for _, content := range op.RequestBody.Content {
					queue = append(queue, content.Schema)
				}
			}
		}
	}
	found := map[*huma.Schema]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if s := queue[0]; s != nil && !found[s] {
			found[s] = true
			queue = append(queue, s.Items, api.Components.Schemas.SchemaFromRef(s.Ref))
			queue = slices.AppendSeq(queue, maps.Values(s.Properties))
		}
	}
	return found
}

// problemTypes returns every type of an error response.
func problemTypes() []string {
	types := []string{"about:blank", ProblemType + typeEffects, ProblemType + typeUnavailable}
	for _, p := range problems {
		types = append(types, ProblemType+p.kind)
	}
	slices.Sort(types)
	return slices.Compact(types)
}
