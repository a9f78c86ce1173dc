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
	// Skip adopted rules for the evidence. Operators' views already hide evidence fields that are marked omit-from-logs.
	// And any rule in p.Evidence would turn off the default, which encrypts or masks the whole response.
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
