package datapolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Requests encrypts requests before they are registered. It cannot decrypt.
type Requests struct {
	keys     *Keys
	policies map[string]*Policy
}

// NewRequests returns a Requests for the given policies, keyed by tool name.
func NewRequests(keys *Keys, policies map[string]*Policy) *Requests {
	return &Requests{keys: keys, policies: policies}
}

// Seal applies a tool's policy to a request. If the request is already registered,
// as is its original encryption and overrides the policy. Encrypted values are
// left unchanged, as are references if template is set. The returned Sealing is
// nil if nothing was encrypted.
func (r *Requests) Seal(
	tool, document string, tenant string, body json.RawMessage, as *protocol.Sealing, template bool,
) (json.RawMessage, *protocol.Sealing, error) {
	fields, key := []string(nil), uint32(0)
	if as != nil {
		fields, key = as.Fields, as.Key
	} else if p := r.policies[tool]; p != nil {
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
			return r.keys.sealValue(tenant, purposeOf(document, field), value, key)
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

// isReference tells {"$ref": "..."} from everything else.
func isReference(value json.RawMessage) bool {
	refs, err := protocol.References(value)
	if err != nil || len(refs) != 1 {
		return false
	}
	var one map[string]json.RawMessage
	return json.Unmarshal(value, &one) == nil && len(one) == 1 && one["$ref"] != nil
}

// escape leaves of a text what a sealed value may say that it is for.
func escape(s string) string { return strings.ReplaceAll(url.PathEscape(s), "%2F", "/") }
