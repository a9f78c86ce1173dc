package control

import (
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
)

func TestToolScopeAllowsAPatternOnlyIfItHasThatPattern(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scope           access.Names
		workflow, input string
		allowed         bool
	}{
		{"fs.*", "agent", `{"tools":["fs.*","fs.read"]}`, true},
		{"fs.*", "plan", `{"steps":[{"tool":"fs.read"}]}`, true},
		{"fs.*", "plan", `{"steps":[{"tool":"fs2.read"}]}`, false},
		{"fs.read", "agent", `{"tools":["fs.*"]}`, false},
		{"fs.read", "agent", `{"agents":{"a":{"tools":["fs.*"]}}}`, false},
	} {
		who := caller{submitter: true}
		who.Tools = c.scope
		if err := who.checkTools(c.workflow, json.RawMessage(c.input)); (err == nil) != c.allowed {
			t.Errorf("scope %s, input %s: %v", c.scope, c.input, err)
		}
	}
}
