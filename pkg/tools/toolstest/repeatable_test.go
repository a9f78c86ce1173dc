package toolstest_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

func TestKitChecksThatOverlappingAttemptsHaveOneEffect(t *testing.T) {
	t.Parallel()
	keyed := tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: (24 * hour).Milliseconds()}
	repeatable, upsert := keyed, tools.Capabilities{Class: tools.ClassNone, Repeatable: true}
	repeatable.Repeatable = true
	queried := repeatable
	queried.Query = true
	for name, c := range map[string]struct {
		capabilities tools.Capabilities
		dialect      toolstest.Dialect
		passes       bool
	}{
		"upsert":                         {upsert, toolstest.Dialect{Recognises: toolstest.ByOverwriting}, true},
		"insert":                         {upsert, toolstest.Dialect{Recognises: toolstest.NotAtAll}, false},
		"key stored first":               {repeatable, toolstest.Dialect{}, true},
		"key stored last":                {repeatable, toolstest.Dialect{StoresKeyLast: true}, false},
		"key stored last, with a query":  {queried, toolstest.Dialect{StoresKeyLast: true}, false},
		"key stored last, no repeatable": {keyed, toolstest.Dialect{StoresKeyLast: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := suite(c.capabilities, c.dialect, nil)
			s.Optional = []toolstest.Fault{toolstest.ThrottledResend}
			m := toolstest.Try(t, s)
			slow := m[slices.IndexFunc(m, func(r toolstest.Row) bool { return r.Scenario == string(toolstest.SlowCommit) })]
			if m.Passed() != c.passes || strings.Contains(strings.Join(slow.Violations, ""), "is not repeatable") == c.passes {
				t.Errorf("the results are\n%s", m)
			}
		})
	}
}
