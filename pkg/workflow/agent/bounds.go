package agent

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// bound holds the restrictions of one agent, [Input.Bind] and [Input.ApproveUnless]. They apply to its own calls and to those
// of its sub-agents. It is a stored format.
type bound struct {
	Bind          Fields `json:"bind,omitempty"`
	ApproveUnless Fields `json:"approve_unless,omitempty"`
}

// bounds returns the restrictions that apply to the agent: those of its ancestors, outermost first, and then its own.
func (in Input) bounds() []bound {
	if len(in.Bind)+len(in.ApproveUnless) == 0 {
		return in.inherited
	}
	return append(slices.Clip(in.inherited), bound{in.Bind, in.ApproveUnless})
}

// pathOf returns the property names that a key of [Input.Bind] stands for.
func pathOf(key string) []string {
	if !strings.HasPrefix(key, "/") {
		return []string{key}
	}
	path := strings.Split(key, "/")[1:]
	for i, token := range path {
		path[i] = strings.NewReplacer("~1", "/", "~0", "~").Replace(token)
	}
	return path
}

// binding is a bound argument of one tool.
type binding struct {
	path  []string
	value json.RawMessage
	// declared is false if the tool's schema lacks the property. The value then only replaces one that the model sends.
	declared bool
}

// bindTool sets o.bindings, and returns the schema that the model sees.
func (a *agent) bindTool(o *offer, schema json.RawMessage) json.RawMessage {
	if o.Kind != CallTool {
		return schema
	}
	// An ancestor's value is applied last, so that a sub-agent cannot override an argument that its parent has bound.
	for _, b := range slices.Backward(a.bounds) {
		for _, key := range slices.Sorted(maps.Keys(b.Bind)) {
			var declared []json.RawMessage
			schema, declared = schemas.RemoveProperty(schema, pathOf(key))
			o.bindings = append(o.bindings, binding{pathOf(key), b.Bind[key], declared != nil})
		}
	}
	return schema
}

// withBindings returns canonical arguments with the bound values in them.
func (o *offer) withBindings(args json.RawMessage) (json.RawMessage, error) {
	if o.bindings == nil || object(args) == nil {
		return args, nil
	}
	for _, b := range o.bindings {
		args = b.apply(args, b.path)
	}
	return protocol.Canonical(args)
}

// apply returns doc with b.value at path. It creates a missing property only if b.declared is set. It also overwrites
// keys that differ only in case, because some services treat them as the same key.
func (b binding) apply(doc json.RawMessage, path []string) json.RawMessage {
	if len(path) == 0 {
		return b.value
	}
	members := object(doc)
	if members == nil && !b.declared {
		return doc
	}
	changed := Fields{}
	if b.declared {
		changed[path[0]] = nil
	}
	maps.Copy(changed, members)
	for key, value := range changed {
		if strings.EqualFold(key, path[0]) {
			changed[key] = b.apply(value, path[1:])
		}
	}
	return schemas.Encode(changed)
}

// needsApproval applies [Input.Approve] and each [Input.ApproveUnless] to a stored request. In a stored request, an encrypted
// value is replaced by a JSON object. A condition on the plaintext therefore fails, and the call needs approval.
func (a *agent) needsApproval(tool string, request json.RawMessage) bool {
	return protocol.MatchesTool(a.in.Approve, tool) || slices.ContainsFunc(a.bounds, func(b bound) bool {
		condition, ok := b.ApproveUnless[tool]
		if !ok {
			return false
		}
		schema, err := schemas.Compile(condition)
		return err != nil || schemas.Check(schema, request) != nil || hasAmbiguousKeys(request)
	})
}

// hasAmbiguousKeys reports whether an object of doc has keys that differ only in case. A service may read either.
func hasAmbiguousKeys(doc json.RawMessage) (found bool) {
	schemas.Rewrite(doc, func(part json.RawMessage) json.RawMessage {
		seen := map[string]bool{}
		for key := range object(part) {
			folded := strings.ToLower(strings.ToUpper(key))
			found = found || seen[folded]
			seen[folded] = true
		}
		return nil
	})
	return found
}
