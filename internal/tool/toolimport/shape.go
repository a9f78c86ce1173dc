package toolimport

import (
	"maps"
	"slices"

	"github.com/getkin/kin-openapi/openapi3"
)

// valueOf returns the empty schema for a missing one.
func valueOf(ref *openapi3.SchemaRef) *openapi3.Schema {
	if ref == nil || ref.Value == nil {
		return &openapi3.Schema{}
	}
	return ref.Value
}

func allOf(s *openapi3.Schema) openapi3.SchemaRefs { return s.AllOf }

// branches returns the subschemas that may describe the same value as s.
func branches(s *openapi3.Schema) openapi3.SchemaRefs {
	list := slices.Concat(s.AllOf, s.OneOf, s.AnyOf, openapi3.SchemaRefs{s.Then, s.Else})
	for _, name := range slices.Sorted(maps.Keys(s.DependentSchemas)) {
		list = append(list, s.DependentSchemas[name])
	}
	return list
}

// parts returns s and each schema that next leads to from it.
func parts(s *openapi3.Schema, next func(*openapi3.Schema) openapi3.SchemaRefs) []*openapi3.Schema {
	list := []*openapi3.Schema{s}
	for i := 0; i < len(list); i++ {
		for _, ref := range next(list[i]) {
			if ref != nil && !slices.Contains(list, ref.Value) {
				list = append(list, valueOf(ref))
			}
		}
	}
	return list
}

func hasType(s *openapi3.Schema, name string) bool {
	return slices.ContainsFunc(parts(s, branches), func(p *openapi3.Schema) bool {
		return p.Type.Includes(name) || p.Type == nil && name == openapi3.TypeObject && len(p.Properties) > 0
	})
}

func isStructured(s *openapi3.Schema) bool {
	return hasType(s, openapi3.TypeObject) || hasType(s, openapi3.TypeArray)
}

// isScalar is false for a schema without a type.
func isScalar(s *openapi3.Schema) bool {
	return !isStructured(s) && slices.ContainsFunc(parts(s, branches), func(p *openapi3.Schema) bool { return p.Type != nil })
}

// isNested reports whether s has an array or object inside another.
func isNested(s *openapi3.Schema) bool {
	for _, p := range parts(s, branches) {
		for _, child := range append(slices.Collect(maps.Values(p.Properties)), p.Items, p.AdditionalProperties.Schema) {
			if isStructured(valueOf(child)) {
				return true
			}
		}
	}
	return false
}

func isReadOnly(s *openapi3.Schema) bool {
	return slices.ContainsFunc(parts(s, allOf), func(p *openapi3.Schema) bool { return p.ReadOnly })
}

func readOnlyNames(s *openapi3.Schema) []string {
	var names []string
	for _, p := range parts(s, allOf) {
		for name, ref := range p.Properties {
			if isReadOnly(valueOf(ref)) {
				names = append(names, name)
			}
		}
	}
	return names
}

// propertiesOf includes the properties of all branches. Those of s take precedence.
func propertiesOf(s *openapi3.Schema) openapi3.Schemas {
	all := openapi3.Schemas{}
	for _, p := range slices.Backward(parts(s, branches)) {
		maps.Copy(all, p.Properties)
	}
	return all
}

// withoutNull returns a copy for a parameter or form field, which cannot express null.
func withoutNull(s *openapi3.Schema) *openapi3.Schema {
	c := *s
	c.Nullable = false
	if len(c.Type.Slice()) > 1 {
		c.Type = new(slices.DeleteFunc(slices.Clone(*c.Type), func(t string) bool { return t == openapi3.TypeNull }))
	}
	isNull := func(ref *openapi3.SchemaRef) bool { return valueOf(ref).Type.Is(openapi3.TypeNull) }
	c.AnyOf = slices.DeleteFunc(slices.Clone(c.AnyOf), isNull)
	c.OneOf = slices.DeleteFunc(slices.Clone(c.OneOf), isNull)
	return &c
}

func closedObject() *openapi3.Schema { return openapi3.NewObjectSchema().WithoutAdditionalProperties() }

func addProperty(s *openapi3.Schema, name string, property *openapi3.Schema, required bool) {
	s.WithProperty(name, property)
	if required {
		s.Required = append(s.Required, name)
	}
}

// closeBody returns a copy of a body's schema that refuses unknown fields. Otherwise a service could ignore a misspelt
// "amount" in a refund request, and refund the whole charge. The copy is unchanged if the schema allows other fields
// (see takesAnyName) or declares no properties. closed reports whether the copy refuses unknown fields.
func closeBody(s *openapi3.Schema) (_ *openapi3.Schema, closed bool) {
	c := *s
	c.Properties = maps.Clone(s.Properties)
	all, properties := parts(s, branches), propertiesOf(s)
	if slices.ContainsFunc(all, takesAnyName) {
		return &c, false
	}
	closed = c.AdditionalProperties.Has != nil
	if closed || len(properties) == 0 {
		return &c, closed
	}
	// Without a definition, a required field would be refused as unknown.
	for _, p := range all {
		for _, name := range p.Required {
			if properties[name] == nil {
				c.WithProperty(name, &openapi3.Schema{})
			}
		}
	}
	if len(all) == 1 {
		c.AdditionalProperties.Has = new(false)
	} else {
		c.UnevaluatedProperties.Has = new(false) // this keyword also sees the fields of branches
	}
	return &c, true
}

func takesAnyName(s *openapi3.Schema) bool {
	for _, rest := range []openapi3.BoolSchema{s.AdditionalProperties, s.UnevaluatedProperties} {
		if rest.Schema != nil || rest.Has != nil && *rest.Has {
			return true
		}
	}
	alternatives := slices.Concat(s.OneOf, s.AnyOf)
	freeForm := slices.ContainsFunc(alternatives, func(ref *openapi3.SchemaRef) bool {
		a := valueOf(ref)
		return hasType(a, openapi3.TypeObject) && len(propertiesOf(a))+len(a.Required) == 0
	})
	hasSubtypes := s.Discriminator != nil && len(alternatives) == 0
	return freeForm || hasSubtypes || len(s.PatternProperties) > 0
}
