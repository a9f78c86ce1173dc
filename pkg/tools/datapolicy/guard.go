package datapolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// NewGuard returns a guard that applies p to a tool's calls.
func NewGuard(p *Policy, keys *Keys) tools.Guard { return &guard{policy: p, keys: keys} }

type guard struct {
	policy *Policy
	keys   *Keys
}

// maskedValue replaces a value that was permanently removed.
const maskedValue = `{"$masked":"mask"}`

// withheldDetail replaces an outcome's Detail, which may quote protected data, if the adapter has set no OwnDetail.
const withheldDetail = "withheld by the data policy"

// Open implements tools.Guard. It decrypts only the fields that the policy encrypts. Otherwise a run could copy another
// run's ciphertext into a field that the tool publishes, and have it decrypted. If a field that the policy encrypts holds
// a plain value, the request is older than the policy, and the value is sent unchanged.
func (g *guard) Open(req tools.Request) (tools.Request, func(tools.Outcome) tools.Outcome, error) {
	parts, err := protocol.ParseOperationID(req.OperationID)
	if err != nil {
		return req, nil, err
	}
	known := newSecrets()
	// Sorting decrypts /card before /card/number, which an earlier policy may have encrypted separately inside it.
	for _, field := range slices.Sorted(maps.Keys(g.policy.Request)) {
		action := g.policy.Request[field]
		if action == ActionStore {
			continue
		}
		body, err := protocol.Replace(req.Body, field, func(value json.RawMessage) (json.RawMessage, error) {
			if sealed, ok := protocol.ParseSealed(value); ok && action == ActionEncrypt {
				if value, err = g.keys.openValue(parts.Tenant, sealed); err != nil {
					return nil, err
				}
				// A response can repeat the value as it is sent.
				if value, err = req.Encoding.Encode(value); err != nil {
					return nil, errors.New("the encrypted value is not valid JSON")
				}
			}
			known.learn(value, action)
			return value, nil
		})
		switch {
		case errors.Is(err, protocol.ErrNotFound):
		case err != nil:
			return req, nil, fmt.Errorf("data.request.%s: %w", quoteEmpty(field), err)
		default:
			req.Body = body
		}
	}
	if err := tools.RefuseSealed(req.Body); err != nil {
		return req, nil, err
	}
	// A decrypted value that came from a tool's result is not in canonical form yet.
	if req.Body, err = protocol.Canonical(req.Body); err == nil {
		req.Body, err = req.Encoding.Encode(req.Body)
	}
	if err != nil {
		return req, nil, errors.New("the decrypted request is not valid JSON")
	}
	id := req.OperationID
	return req, func(o tools.Outcome) tools.Outcome { return g.keep(id, parts.Tenant, known, o) }, nil
}

// Keep implements tools.Guard.
func (g *guard) Keep(id protocol.OperationID, o tools.Outcome) tools.Outcome {
	parts, err := protocol.ParseOperationID(id)
	if err != nil {
		return tools.Outcome{Kind: tools.Unknown, Detail: "the outcome has no valid operation ID"}
	}
	return g.keep(id, parts.Tenant, newSecrets(), o)
}

func (g *guard) keep(id protocol.OperationID, tenant string, known *secrets, o tools.Outcome) tools.Outcome {
	// Do not encrypt the placeholder of an oversized response. It holds no data, and a workflow that could not
	// recognize it would pass it on as the real result.
	if protocol.CheckResultSize(o.Result) == nil {
		o.Result = g.apply(g.policy.Result, id, tenant, "result", liftText(o.Result, g.policy.Result, known), known)
		o.Result = known.hidden.document(o.Result)
	}
	o.Answer = g.apply(g.policy.evidence(), id, tenant, "evidence", o.Answer, newSecrets())
	o.Answer = known.all.document(o.Answer)
	// Detail is logged and may quote the response as free text, in which the rules cannot locate fields. So replace it
	// with OwnDetail, which is the adapter's description without quotations from the response.
	o.OwnDetail = known.all.text(o.OwnDetail)
	if o.OwnDetail == "" && o.Detail != "" {
		o.OwnDetail = withheldDetail
	}
	o.Detail = o.OwnDetail
	o.RemoteID = known.hidden.text(o.RemoteID)
	return o
}

// apply applies rules to doc and adds the hidden values to known. If a rule cannot be applied, it returns a mask in place
// of the whole document. The call's outcome remains valid without the document.
func (g *guard) apply(
	rules map[string]Action, id protocol.OperationID, tenant, part string, doc json.RawMessage, known *secrets,
) json.RawMessage {
	if len(doc) == 0 || len(rules) == 0 {
		return doc
	}
	for field, action := range rules {
		if action == ActionStore {
			continue
		}
		treated, err := protocol.Replace(doc, field, func(value json.RawMessage) (json.RawMessage, error) {
			known.learn(value, action)
			switch action {
			case ActionMask:
				return json.RawMessage(maskedValue), nil
			case ActionEncrypt:
				return g.keys.sealValue(tenant, purposeOf(string(id), part+field), value, 0)
			case ActionStore, ActionOmit:
			}
			return value, nil
		})
		switch {
		case errors.Is(err, protocol.ErrNotFound):
		case err != nil:
			return json.RawMessage(maskedValue)
		default:
			doc = treated
		}
	}
	return doc
}
