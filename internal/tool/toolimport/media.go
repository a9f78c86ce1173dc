package toolimport

import (
	"cmp"
	"mime"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

const (
	jsonType       = "application/json"
	jsonPatchType  = "application/json-patch+json"
	mergePatchType = "application/merge-patch+json"
	formType       = "application/x-www-form-urlencoded"
)

// encoding classifies media types. A greater one is preferred.
type encoding int

const (
	unsupported encoding = iota
	wildcard
	urlencoded
	suffixJSON
	mergePatch // preferred to JSON Patch: Kubernetes declares one schema for all patch types, and a JSON Patch does not fit it
	plainJSON
)

func encodingOf(contentType string) encoding {
	name, _, err := mime.ParseMediaType(contentType)
	switch {
	case err != nil:
	case name == jsonType:
		return plainJSON
	case name == mergePatchType:
		return mergePatch
	case name == formType:
		return urlencoded
	case name == "*/*", name == "application/*":
		return wildcard
	case strings.HasSuffix(name, "+json") && !strings.Contains(name, "*"):
		return suffixJSON
	}
	return unsupported
}

func mediaTypes(content source) []string {
	var types []string
	for name := range content.members() {
		types = append(types, name)
	}
	return types
}

// preferredType returns the first name of the best encoding, or "" for an empty list.
func preferredType(types []string) string {
	if len(types) == 0 {
		return ""
	}
	return slices.MinFunc(types, func(a, b string) int { return cmp.Or(cmp.Compare(encodingOf(b), encodingOf(a)), cmp.Compare(a, b)) })
}

// accept sets the Accept header if the document asks for another value than the tool's default.
func (e *entry) accept() {
	value := cmp.Or(e.acceptParameter(), e.responseType())
	if value != "" && value != jsonType {
		add(e.config, "headers", mapping("name", "Accept", "value", value))
	}
}

// acceptParameter returns the value of a declared Accept header, with which some APIs select their version.
func (e *entry) acceptParameter() string {
	for _, p := range e.declaredParameters() {
		if !(location{p.In, p.Name}).equal(location{openapi3.ParameterInHeader, "Accept"}) {
			continue
		}
		schema := valueOf(p.Schema)
		if value, ok := schema.Default.(string); ok && isMediaType(value) {
			return value
		}
		var types []string
		for _, choice := range append(slices.Clone(schema.Enum), schema.Const) {
			if value, ok := choice.(string); ok && isMediaType(value) {
				types = append(types, value)
			}
		}
		return preferredType(types)
	}
	return ""
}

// responseType returns the best type of the successful responses, or "" if they allow plain JSON.
func (e *entry) responseType() string {
	var types []string
	for _, r := range e.responses {
		if r.isSuccess() {
			types = append(types, mediaTypes(r.get("content"))...)
		}
	}
	best := preferredType(slices.DeleteFunc(types, func(t string) bool { return !isMediaType(t) }))
	if encodingOf(best) == plainJSON || encodingOf(best) == wildcard {
		return ""
	}
	return best
}

// isMediaType also refuses text that would become a placeholder, or that a header cannot hold.
func isMediaType(s string) bool {
	name, _, err := mime.ParseMediaType(s)
	return err == nil && strings.Contains(name, "/") && !strings.ContainsFunc(s, func(r rune) bool { return r == '$' || r < ' ' || r > '~' })
}
