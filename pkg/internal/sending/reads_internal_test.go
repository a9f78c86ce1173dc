package sending

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestLastErrorOfAReadHasItsTextUnlessAPolicyApplies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		guard        tools.Guard
		ended        tools.Ending
		answer, want string
	}{
		"a JSON body": {nil, tools.EndedWithError, `{"body":"{\"code\":7}"}`, `{"code":7}`},
		"a command":   {nil, tools.EndedWithError, `{"stderr":"no file\n"}`, `{"error":"no file"}`},
		"a timeout":   {nil, tools.EndedByTimeout, `{"error":"too slow"}`, ``},
		"a gateway":   {nil, "", `{"body":"bad gateway"}`, ``},
		"a policy":    {struct{ tools.Guard }{}, tools.EndedWithError, `{"body":"a secret"}`, `{"error":"HTTP 500"}`},
	} {
		tool := tools.Tool{Guard: c.guard, Capabilities: tools.Capabilities{ReadOnly: true, Attempts: 1}}
		if got := lastError(tool, tools.Request{Attempt: 1}, c.ended, tools.Outcome{Detail: "HTTP 500", Answer: []byte(c.answer)}); string(got) != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
