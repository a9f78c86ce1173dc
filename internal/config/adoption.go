package config

import (
	"context"
	"maps"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// PolicyWith returns the tool's data policy plus adopted, the data rules that this process takes over from other
// processes. It returns nil if there is neither a policy nor an adopted rule.
func (t Tool) PolicyWith(adopted []rules.Field) *datapolicy.Policy {
	if len(adopted) == 0 {
		return t.Data
	}
	p := &datapolicy.Policy{Request: map[string]datapolicy.Action{}, Result: map[string]datapolicy.Action{}}
	if t.Data != nil {
		maps.Copy(p.Request, t.Data.Request)
		maps.Copy(p.Result, t.Data.Result)
		p.Evidence = t.Data.Evidence
	}
	// Adopt only the rules for the request and the result. Adding any rule to p.Evidence would turn off the default for
	// evidence, which encrypts or masks the whole response. Operators' views hide the evidence fields that are marked
	// omit-from-logs even without adoption.
	parts := map[string]map[string]datapolicy.Action{"request": p.Request, "result": p.Result}
	for _, f := range adopted {
		if part := parts[f.Part]; part != nil && part[f.Field] != datapolicy.ActionEncrypt {
			part[f.Field] = datapolicy.Action(f.Action)
		}
	}
	return p
}

// SealerOf returns an encrypter for only the given rules of each tool, or nil if there are no keys.
func (c *Config) SealerOf(ctx context.Context, adopted map[string][]rules.Field) (*datapolicy.Requests, error) {
	var p problems
	keys := c.keys(ctx, c.keySource(false, &p), &p)
	if !keys.Seals() {
		return nil, p.err()
	}
	policies := map[string]*datapolicy.Policy{}
	for tool, fields := range adopted {
		policies[tool] = Tool{}.PolicyWith(fields)
	}
	return datapolicy.NewRequests(keys, policies), nil
}
