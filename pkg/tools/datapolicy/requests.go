package datapolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Requests encrypts requests before they are registered. It cannot decrypt.
type Requests struct {
	keys     *Keys
	policies map[string]*Policy
	// capabilities has the tools for which SetCapabilities was called.
	capabilities map[string]tools.Capabilities
}

// intentPurpose is the purpose label of every encrypted value in a once_within intent. The label is part of a value's
// MAC, so a fixed label gives a tenant's equal values equal MACs, and the ledger can detect a repeat. The SQL function
// value_at_pointer accepts no other label.
const intentPurpose = "once#"

// NewRequests returns a Requests for the given policies, keyed by tool name or pattern.
func NewRequests(keys *Keys, policies map[string]*Policy) *Requests {
	return &Requests{keys: keys, policies: policies, capabilities: map[string]tools.Capabilities{}}
}

// SetCapabilities records a tool's capabilities, which tell r which fields belong to the intent. If a tool has
// once_within and encrypts a part of its intent, call SetCapabilities before encrypting its requests. Otherwise the
// ledger refuses them.
func (r *Requests) SetCapabilities(tool string, c tools.Capabilities) {
	if _, known := r.capabilities[tool]; c.OnceWithinMS > 0 || !known {
		r.capabilities[tool] = c
	}
}

func (r *Requests) inIntent(tool, field string) bool {
	c, _ := protocol.LookupTool(r.capabilities, tool)
	return c.OnceWithinMS > 0 && intentkey.Overlaps(c.IntentKey, field)
}

// Seal encrypts the fields of a request that the tool's policy marks encrypt. If the request is already registered, pass
// its original Sealing in the parameter "as", which then overrides the policy. Values that are already encrypted are left
// unchanged. If template is set, a plan's references to other values are left unchanged too. The returned Sealing is nil
// if nothing was encrypted.
func (r *Requests) Seal(
	tool, document string, tenant string, body json.RawMessage, as *protocol.Sealing, template bool,
) (json.RawMessage, *protocol.Sealing, error) {
	fields, key := []string(nil), uint32(0)
	if as != nil {
		fields, key = as.Fields, as.Key
	} else if p, _ := protocol.LookupTool(r.policies, tool); p != nil {
		fields = with(p.Request, ActionEncrypt)
	}
	var how protocol.Sealing
	for _, field := range fields {
		sealed, err := protocol.Replace(body, field, func(value json.RawMessage) (json.RawMessage, error) {
			if _, done := protocol.ParseSealed(value); done {
				return value, nil
			}
			if template && isReference(value) {
				return value, nil
			}
			how.Fields = append(how.Fields, field)
			purpose := purposeOf(document, field)
			if as == nil && r.inIntent(tool, field) || as != nil && slices.Contains(as.Intent, field) {
				purpose, how.Intent = intentPurpose, append(how.Intent, field)
			}
			return r.keys.sealValue(tenant, purpose, value, key)
		})
		switch {
		case errors.Is(err, protocol.ErrNotFound):
		case err != nil:
			return nil, nil, fmt.Errorf("encrypt %s of tool %q: %w", quoteEmpty(field), tool, err)
		default:
			body = sealed
		}
	}
	if len(how.Fields) == 0 {
		return body, nil, nil
	}
	how.Key = key
	if key == 0 {
		how.Key = r.keys.digest.PrimaryID
	}
	return body, &how, nil
}

// isReference reports whether value has the form {"$ref": "..."}.
func isReference(value json.RawMessage) bool {
	refs, err := protocol.References(value)
	if err != nil || len(refs) != 1 {
		return false
	}
	var one map[string]json.RawMessage
	return json.Unmarshal(value, &one) == nil && len(one) == 1 && one["$ref"] != nil
}

// escape percent-encodes s for use in a purpose label. It keeps slashes.
func escape(s string) string { return strings.ReplaceAll(url.PathEscape(s), "%2F", "/") }
