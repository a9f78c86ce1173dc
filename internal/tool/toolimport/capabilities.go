package toolimport

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/getkin/kin-openapi/openapi3"
	"go.yaml.in/yaml/v3"
)

var keyName = regexp.MustCompile(`(?i)idempoten|^client[-_]?token$|^(paypal|repeatability)-request-id$`)

// declaredParameters returns the operation's parameters, then those of its path.
func (e *entry) declaredParameters() []*openapi3.Parameter {
	var list []*openapi3.Parameter
	for _, ref := range slices.Concat(e.op.Parameters, e.item.Parameters) {
		if ref != nil && ref.Value != nil {
			list = append(list, ref.Value)
		}
	}
	return list
}

// declaredKey returns the name of a parameter that looks like an idempotency key, or "".
func (e *entry) declaredKey() string {
	for _, p := range e.declaredParameters() {
		if p.In != openapi3.ParameterInPath && keyName.MatchString(p.Name) {
			return p.Name
		}
	}
	return ""
}

// isRead is false for a GET with an idempotency key, which is how AWS's query APIs write.
func (e *entry) isRead() bool {
	return (e.Method == http.MethodGet || e.Method == http.MethodHead) && e.declaredKey() == ""
}

func (e *entry) capabilities() *yaml.Node {
	n := mapping()
	if key, ok := presetKeys()[e.Preset]; ok {
		set(e.config, "preset", text(e.Preset))
		e.reserved = append(e.reserved, key)
		declared := slices.ContainsFunc(e.declaredParameters(), func(p *openapi3.Parameter) bool { return key.equal(location{p.In, p.Name}) })
		if !declared && !e.readOnly {
			e.warn(fmt.Sprintf("The document does not list the %s parameter %s here. If the service ignores it, a resend repeats the effect.", key.in, key.name))
		}
	} else {
		set(n, "class", text("none"))
		if name := e.declaredKey(); name != "" {
			e.note("The parameter %q looks like an idempotency key. Until the tool sets it (--preset, or key), a lost response needs an operator.", name)
		}
	}
	if e.readOnly {
		set(n, "read_only", boolean(true))
	}
	if e.MaxRequest != 0 {
		set(n, "max_request", text(e.MaxRequest.String()))
	}
	if e.Retention != 0 {
		set(n, "retention", text(e.Retention.String()))
	}
	return n
}
